"use strict";
// The server draws the chart. This script shows the values of one period, for a mouse, a finger or the keyboard.
let shownPeriod = null;

const periodsOf = (chart) => JSON.parse(chart.dataset.chart);

// showPeriod hides the values if index is null.
function showPeriod(index) {
  const chart = document.querySelector("[data-chart]");
  if (!chart) return;
  const box = chart.querySelector(".values");
  box.hidden = index === null;
  shownPeriod = index;
  if (index === null) return;

  const periods = periodsOf(chart);
  shownPeriod = Math.max(0, Math.min(periods.length - 1, index));
  for (const field of box.querySelectorAll("[data-value]")) {
    field.textContent = periods[shownPeriod][field.dataset.value];
  }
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
    showPeriod(Math.round((event.clientX - panel.left) / panel.width * (periodsOf(chart).length - 1)));
  } else if (!document.activeElement?.matches("[data-chart]:focus-visible")) {
    showPeriod(null);
  }
}

document.addEventListener("pointermove", point);
document.addEventListener("pointerdown", point);
document.documentElement.addEventListener("mouseleave", point);
document.addEventListener("refreshed", () => showPeriod(shownPeriod));
document.addEventListener("focusin", (event) => {
  if (event.target.matches("[data-chart]")) showPeriod(shownPeriod ?? Infinity);
});
document.addEventListener("focusout", (event) => {
  if (event.target.matches("[data-chart]")) showPeriod(null);
});
document.addEventListener("keydown", (event) => {
  if (!event.target.matches("[data-chart]") || event.altKey || event.metaKey) return;
  const from = shownPeriod ?? periodsOf(event.target).length;
  const next = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: Infinity, Escape: null }[event.key];
  if (next === undefined) return;
  event.preventDefault();
  showPeriod(next);
});
