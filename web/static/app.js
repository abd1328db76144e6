"use strict";
// Pages work without this script. With it, a visible page shows changes by itself.
const root = document.querySelector(".brand").href;
const live = document.getElementById("live");

let refreshing = false;

async function refresh() {
  const main = document.querySelector("main[data-refresh]");
  if (!main || refreshing || document.hidden || holds(main)) return;
  refreshing = true;
  try {
    const answer = await fetch(location.href);
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    const next = page.querySelector("main");
    if (!next) throw new Error("the answer is not a page");
    if (holds(main, next)) return;
    const focused = document.activeElement;
    patchChildren(main, next);
    // An element that has moved has lost the focus.
    (focused.isConnected ? focused : counterpart(focused, main))?.focus({ preventScroll: true });
    document.title = page.title;
    show("good", "Up to date");
    document.dispatchEvent(new Event("refreshed"));
  } catch {
    show("bad", "Can't reach the dashboard");
  } finally {
    refreshing = false;
  }
}

function show(tone, text) {
  live.className = `badge ${tone}`;
  live.textContent = text;
}

// holds reports whether the page must stay as it is, because the user has selected rows or selected text, or
// has the focus on something that the next page lacks. Without its selected rows, a button would act on all rows.
function holds(main, next) {
  const focused = document.activeElement;
  const losesFocus = next && focused.matches("main :is(a, button, input, summary)") && !counterpart(focused, next);
  const held = losesFocus || main.querySelector("input[type=checkbox]:checked") || String(getSelection()) !== "";
  if (held) show("warn", "Updates paused while you select");
  return held;
}

// counterpart returns the link, button or field of a page that does the same as one of another page.
function counterpart(element, main) {
  const purpose = (e) => e.getAttribute("href") ?? e.ariaLabel ?? (e.id || e.textContent);
  return [...main.querySelectorAll(element.localName)].find((other) => purpose(other) === purpose(element));
}

// patchChildren makes the children of a node equal to those of the next page. It keeps all nodes that it can,
// because the focus, the scroll position and open details belong to them.
function patchChildren(node, next) {
  const unused = Map.groupBy(node.childNodes, kindOf);
  const pairs = [...next.childNodes].map((wanted) => [unused.get(kindOf(wanted))?.shift(), wanted]);
  for (const child of [...unused.values()].flat()) child.remove();
  let place = node.firstChild;
  for (const [kept, wanted] of pairs) {
    if (kept) patch(kept, wanted);
    if (kept && kept === place) place = place.nextSibling;
    else node.insertBefore(kept ?? wanted, place);
  }
}

// kindOf is equal for nodes that can stand for each other. A link never becomes another link.
function kindOf(node) {
  return [node.nodeName, node.id, node.classList?.[0], node.getAttribute?.("href")].join(" ");
}

function patch(node, next) {
  if (node.nodeType !== Node.ELEMENT_NODE) {
    if (node.data !== next.data) node.data = next.data;
    return;
  }
  if (next.hasAttribute("aria-busy")) return; // the old chart is better than none
  if (node.nodeName === "DETAILS") next.open = node.open;
  for (const name of node.getAttributeNames()) {
    if (!next.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  patchChildren(node, next);
}

// The server shares its answers between browsers, so asking often is cheap.
refresh();
setInterval(refresh, 3000);
document.addEventListener("visibilitychange", refresh);

// What an action has done may soon be undone, so the page does not say it for ever.
setTimeout(() => document.querySelector(".done")?.remove(), 60000);

function disable(button, text) {
  if (!button) return;
  button.disabled = true;
  button.textContent = text;
}

// A retry waits for its answer, so the button must not look dead. A refresh would enable it again.
document.addEventListener("submit", (event) => {
  const button = event.target.querySelector("button[data-waits]");
  if (button) document.querySelector("main").removeAttribute("data-refresh");
  disable(button, "Waiting for the result…");
});

// After a change of the selection, the announced action is not what the user wants.
document.getElementById("options")?.addEventListener("input", () => {
  disable(document.querySelector("form[method=post] button"), "Update the preview first");
});

// "Select all" checks the rows of its list, and shows whether all or only some of them are checked.
document.addEventListener("change", ({ target }) => {
  const all = target.form?.querySelector("[data-select-all]");
  if (!all) return;
  const rows = [...target.form.querySelectorAll("input[name=id]")];
  if (target === all) for (const row of rows) row.checked = all.checked;
  all.checked = rows.every((row) => row.checked);
  all.indeterminate = !all.checked && rows.some((row) => row.checked);
});

// On a phone, a row of tabs scrolls sideways, so the current tab could be out of sight.
for (const tab of document.querySelectorAll("nav > [aria-current]")) {
  const row = tab.parentElement;
  const center = () => { row.scrollLeft = tab.offsetLeft - row.offsetLeft - (row.clientWidth - tab.offsetWidth) / 2; };
  center();
  new ResizeObserver(center).observe(row);
}

// The search completes the last word. It asks once for the receivers.
const search = document.getElementById("q");
const offers = document.getElementById("words");
const words = [...offers.options].map((offer) => offer.value);

function complete() {
  const typed = search.value.slice(0, search.value.lastIndexOf(" ") + 1);
  offers.replaceChildren(...words.map((word) => new Option("", typed + word)));
}

function receiverWord({ receiver, asynq_queue }) {
  const [name, value] = asynq_queue ? ["queue", asynq_queue] : ["receiver", receiver];
  return /[ "]/.test(value) ? `${name}:"${value.replaceAll('"', '""')}"` : `${name}:${value}`;
}

search.addEventListener("input", complete);
search.addEventListener("focus", async () => {
  const answer = await fetch(root + "api/");
  if (!answer.ok) return;
  const { receivers } = await answer.json();
  words.push(...receivers.map(receiverWord));
  complete();
}, { once: true });
