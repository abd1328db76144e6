"use strict";
// The server draws the charts. This script shows the values of one period, for a mouse, a finger or the keyboard.
let shownChart = null, shownPeriod = null;

const periodsOf = (chart) => JSON.parse(chart.dataset.chart);

// The first line of a drawing is its time axis. Only one of the drawings is visible.
const axisOf = (chart) =>
  [...chart.querySelectorAll(":scope > svg > polyline:first-of-type")].map((line) => line.getBoundingClientRect()).find((box) => box.width);

// showPeriod hides the values if index is null.
function showPeriod(chart, index) {
  if (shownChart && shownChart !== chart) shownChart.querySelector(".values").hidden = true;
  shownChart = chart;
  if (!chart?.isConnected) return;
  const box = chart.querySelector(".values");
  box.hidden = index === null;
  shownPeriod = index;
  if (index === null) return;

  const periods = periodsOf(chart);
  shownPeriod = Math.max(0, Math.min(periods.length - 1, index));
  box.querySelectorAll("[data-value]").forEach((field, i) => { field.textContent = periods[shownPeriod][i]; });
  const panel = axisOf(chart);
  const x = panel.width * shownPeriod / (periods.length - 1);
  const cursor = panel.left - chart.getBoundingClientRect().left + x;
  chart.querySelector(".cursor").style.left = `${cursor}px`;

  // The box is beside the cursor, on the side with more room.
  const left = x > panel.width / 2 ? cursor - box.offsetWidth - 12 : cursor + 12;
  box.style.left = `${Math.max(0, Math.min(chart.offsetWidth - box.offsetWidth, left))}px`;
}

function point(event) {
  const chart = event.target.closest?.("[data-chart]");
  if (chart) {
    const panel = axisOf(chart);
    showPeriod(chart, Math.round((event.clientX - panel.left) / panel.width * (periodsOf(chart).length - 1)));
  } else if (!document.activeElement?.matches("[data-chart]:focus-visible")) {
    showPeriod(shownChart, null);
  }
}

document.addEventListener("pointermove", point);
document.addEventListener("pointerdown", point);
document.documentElement.addEventListener("mouseleave", point);
document.addEventListener("refreshed", () => showPeriod(shownChart, shownPeriod));
document.addEventListener("focusin", (event) => {
  if (event.target.matches("[data-chart]")) showPeriod(event.target, shownPeriod ?? Infinity);
});
document.addEventListener("focusout", (event) => {
  if (event.target.matches("[data-chart]")) showPeriod(event.target, null);
});
document.addEventListener("keydown", (event) => {
  if (!event.target.matches("[data-chart]") || event.altKey || event.metaKey) return;
  const from = shownPeriod ?? periodsOf(event.target).length;
  const next = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: Infinity, Escape: null }[event.key];
  if (next === undefined) return;
  event.preventDefault();
  showPeriod(event.target, next);
});
