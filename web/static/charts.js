"use strict";
// Sizing: the picture follows the sliders. A request begins when the last one has its answer.
let drawing = false, moved = false;

async function draw(form) {
  moved = true;
  if (drawing) return;
  drawing = true;
  while (moved) {
    moved = false;
    const to = "?" + new URLSearchParams(new FormData(form));
    const pause = new Promise((done) => setTimeout(done, 250));
    try {
      const page = new DOMParser().parseFromString(await (await fetch(to)).text(), "text/html");
      for (const id of ["advice", "picture"]) document.getElementById(id).replaceChildren(...page.getElementById(id).childNodes);
      history.replaceState(null, "", to);
    } catch { /* the last picture stays, and the next move tries again */ }
    await pause;
  }
  drawing = false;
}

document.addEventListener("input", (event) => {
  if (event.target.type !== "range") return;
  event.target.parentElement.querySelector("output").value = event.target.value;
  draw(event.target.form);
});

document.addEventListener("click", (event) => {
  const chart = event.target.matches("[data-play]") && document.querySelector(".burst");
  if (!chart) return;
  chart.classList.remove("playing");
  void chart.offsetWidth; // begins the animation again
  chart.classList.add("playing");
});
