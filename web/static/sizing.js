"use strict";
// The server calculates and draws the answer. This script asks for a new one whenever an input changes.
{
  let changed = null; // the input that the user has touched last
  let asking = false, again = false;

  // A request only starts once the last one has its answer, so that a slow server doesn't fall behind.
  const update = async () => {
    again = true;
    if (asking) return;
    asking = true;
    while (again) {
      again = false;
      const pause = new Promise((done) => setTimeout(done, 100));
      await ask("?" + new URLSearchParams(new FormData(document.getElementById("scenario"))));
      await pause;
    }
    asking = false;
  };

  const ask = async (query) => {
    let page;
    try {
      page = new DOMParser().parseFromString(await (await fetch(query)).text(), "text/html");
    } catch { /* reported below */ }
    if (!page?.getElementById("answer")) {
      const reason = document.createElement("p");
      reason.className = "notice bad reason";
      reason.textContent = page?.querySelector(".reason")?.textContent ??
        "The dashboard isn't responding. Change an input to try again.";
      document.getElementById("answer").replaceChildren(reason);
      return;
    }
    // Half a value is often refused. The old figures then stay, dimmed, so that the form doesn't jump while you type.
    const refused = page.querySelector("#answer .reason");
    for (const part of document.querySelectorAll(refused ? "#answer, .mistake" : "[data-result]")) {
      part.replaceChildren(...page.getElementById(part.id)?.childNodes ?? []);
    }
    for (const input of document.querySelectorAll("#scenario [type=text]")) {
      input.ariaInvalid = page.getElementById(input.id)?.ariaInvalid ?? null;
      if (input.ariaInvalid) input.closest("details")?.setAttribute("open", "");
    }
    // The server has read what was typed, such as 1h30m. A slider that is being dragged keeps its scale.
    for (const slider of again ? [] : document.querySelectorAll("#scenario [type=range]")) {
      const next = page.getElementById(slider.id);
      if (slider === changed || !next) continue;
      for (const name of ["min", "max", "step", "value"]) slider[name] = next.getAttribute(name);
    }
    history.replaceState(null, "", query);
  };

  const duration = (seconds) => {
    if (seconds < 1) return seconds ? `${Math.round(1000 * seconds)}ms` : "0";
    const parts = { h: Math.floor(seconds / 3600), m: Math.floor(seconds / 60) % 60, s: +(seconds % 60).toFixed(3) };
    return Object.entries(parts).map(([unit, count]) => count ? count + unit : "").join("");
  };

  document.addEventListener("input", ({ target }) => {
    if (target.form?.id !== "scenario") return;
    if (target.type === "range") {
      target.previousElementSibling.value = "time" in target.dataset ? duration(+target.value) : target.value;
    }
    changed = target;
    // From now on the page shows the user's scenario, and a refresh could bring back an older one.
    document.querySelector("main").removeAttribute("data-refresh");
    document.getElementById("live").hidden = true;
    document.getElementById("live").className = "";
    update();
  });
  document.addEventListener("refreshed", () => { // one that was already on its way
    if (changed) update();
  });
}
