// Returns what a page lacks for people who see little, use a keyboard or have a small screen.
(() => {
  const faults = [], all = s => [...document.querySelectorAll(s)];
  const fault = (e, text) => faults.push(`${text}: ${e.outerHTML.slice(0, 120)}`);
  const visible = e => e.checkVisibility({ visibilityProperty: true }) && e.getBoundingClientRect().width > 1;

  const light = color => {
    const [r, g, b] = color.match(/[\d.]+/g).map(n => n / 255).map(c => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const background = e => {
    const color = e ? getComputedStyle(e).backgroundColor : "rgb(255, 255, 255)";
    return color.startsWith("rgba") && color.endsWith(" 0)") ? background(e.parentElement) : color;
  };
  for (const e of all("body *")) {
    if (![...e.childNodes].some(n => n.nodeType === 3 && n.data.trim()) || !visible(e)) continue;
    const style = getComputedStyle(e), [a, b] = [light(style.color), light(background(e))];
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    if (ratio < (parseFloat(style.fontSize) >= 24 ? 3 : 4.5)) fault(e, `contrast of ${ratio.toFixed(1)}`);
  }

  const name = e => (e.ariaLabel || e.labels?.[0]?.textContent || e.textContent || "").trim();
  for (const e of all("a, button, select, textarea, summary, input:not([type=hidden]), nav, [role=img]")) if (!name(e)) fault(e, "no name");
  for (const e of all("thead th:not([scope]), tbody th:not([scope]), [tabindex]:not([tabindex='0'])")) fault(e, "no scope, or its own place in the tab order");
  for (const s of ["main", "h1", "header", "head > title"]) if (all(s).length !== 1) faults.push(`${all(s).length} elements ${s}`);
  if (!document.documentElement.lang) faults.push("no language");
  const names = all("section[aria-label], nav").map(name), ids = all("[id]").map(e => e.id);
  for (const list of [names, ids]) for (const one of list) if (list.indexOf(one) !== list.lastIndexOf(one)) faults.push(`${one} occurs twice`);
  let level = 1;
  for (const e of all("h1, h2, h3, h4")) {
    if (e.tagName[1] > level + 1) fault(e, "a level of headings is left out");
    level = +e.tagName[1];
  }
  if (document.documentElement.scrollWidth > innerWidth) faults.push(`the page is ${document.documentElement.scrollWidth} px wide, and the window ${innerWidth} px`);
  return faults;
})()
