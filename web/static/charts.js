"use strict";
// The server draws the charts. This script shows the values of one period, for a mouse, a finger or the keyboard.
let shownChart = null, shownPeriod = null;

const periodsOf = (chart) => JSON.parse(chart.dataset.chart);

// showPeriod hides the values if index is null.
function showPeriod(chart, index) {
  if (shownChart && shownChart !== chart) shownChart.querySelector(".values").hidden = true;
  shownChart = chart;
  if (!chart) return;
  const box = chart.querySelector(".values");
  box.hidden = index === null;
  shownPeriod = index;
  if (index === null) return;

  const periods = periodsOf(chart);
  shownPeriod = Math.max(0, Math.min(periods.length - 1, index));
  box.querySelectorAll("[data-value]").forEach((field, i) => { field.textContent = periods[shownPeriod][i]; });
  const panel = chart.querySelector(".panel").getBoundingClientRect();
  const x = panel.width * shownPeriod / (periods.length - 1);
  for (const cursor of chart.querySelectorAll(".cursor")) cursor.setAttribute("transform", `translate(${x})`);

  // The box is beside the cursor, on the side with more room.
  const beside = x > panel.width / 2 ? x - box.offsetWidth - 12 : x + 12;
  const left = panel.left - chart.getBoundingClientRect().left + beside;
  box.style.left = `${Math.max(0, Math.min(chart.offsetWidth - box.offsetWidth, left))}px`;
}

function point(event) {
  const chart = event.target.closest?.("[data-chart]");
  if (chart) {
    const panel = chart.querySelector(".panel").getBoundingClientRect();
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
