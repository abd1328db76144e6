"use strict";
// Pages work without this script. With it, a visible page shows changes by itself.
const root = document.querySelector(".brand").href;
const live = document.getElementById("live");

let refreshing = false;

async function refresh() {
  const main = document.querySelector("main[data-refresh]");
  if (!main || refreshing || document.hidden || busy(main)) return;
  refreshing = true;
  try {
    const answer = await fetch(location.href);
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    const next = page.querySelector("main");
    if (!next || busy(main)) return;
    main.replaceChildren(...next.childNodes);
    document.title = page.title;
    live.textContent = "up to date";
  } catch {
    live.textContent = "the dashboard does not answer";
  } finally {
    refreshing = false;
  }
}

// busy reports whether a refresh would disturb the user, who types, marks or selects.
function busy(main) {
  return main.contains(document.activeElement) ||
    main.querySelector("details[open], input:checked") || String(getSelection()) !== "";
}

// The server says when something has changed. Without that, the page asks from time to time.
// Hidden pages do not listen, because browsers have only 6 connections to a server.
let changes;

function listen() {
  changes?.close();
  if (document.hidden) return;
  changes = new EventSource(root + "live");
  changes.onmessage = refresh;
  refresh();
}

listen();
document.addEventListener("visibilitychange", listen);
setInterval(() => { if (changes?.readyState !== EventSource.OPEN) refresh(); }, 10000);

// What an action has done may soon be undone, so the page does not say it for ever.
setTimeout(() => document.querySelector(".done")?.remove(), 60000);

// A retry waits for its answer, so the button must not look dead.
document.addEventListener("submit", (event) => {
  const button = event.target.querySelector("button[data-waits]");
  if (button) { button.disabled = true; button.textContent = "Waiting for the answer…"; }
});

// After a change of the selection, the announced action is not what the user wants.
document.getElementById("options")?.addEventListener("input", () => {
  const button = document.querySelector("form[method=post] button");
  if (button) { button.disabled = true; button.textContent = "Count first"; }
});

// The search completes the last word. It asks once for the receivers.
const search = document.getElementById("q"), offers = document.getElementById("words");
const words = [...offers.options].map((offer) => offer.value);

function complete() {
  const typed = search.value.slice(0, search.value.lastIndexOf(" ") + 1);
  offers.replaceChildren(...words.map((word) => Object.assign(document.createElement("option"), { value: typed + word })));
}

search.addEventListener("input", complete);
search.addEventListener("focus", async () => {
  const answer = await fetch(root + "api/");
  if (!answer.ok) return;
  const { receivers } = await answer.json();
  words.push(...receivers.map(({ receiver }) => /[ "]/.test(receiver) ? `receiver:"${receiver.replaceAll('"', '""')}"` : `receiver:${receiver}`));
  complete();
}, { once: true });
