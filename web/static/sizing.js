"use strict";
// The server calculates and draws the answer. This script asks for a new one whenever an input changes.
{
  let changed = false;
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
    for (const part of document.querySelectorAll("[data-result]")) {
      part.replaceChildren(...page.getElementById(part.id).childNodes);
    }
    history.replaceState(null, "", query);
  };

  document.addEventListener("input", ({ target }) => {
    if (target.form?.id !== "scenario") return;
    changed = true;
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
