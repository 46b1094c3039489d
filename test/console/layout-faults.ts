// test: finds clipped and overlapping content on a page. The script runs in the browser.

/** Phones, tablets, small laptops, laptops and desktops. */
export const windowWidths = [390, 768, 1024, 1280, 1920];

/**
 * A function that lists the faults. Content may be out of view if the user can scroll to it. A text may be
 * cut if an ellipsis says so and enough of it is left to read. Controls, badges and numbers are never cut.
 */
export const layoutFaults = `() => {
  const faults = new Set();
  const top = document.querySelector("dialog[open]") ?? document.body;
  const nameOf = (node) => JSON.stringify((node.textContent.trim() || node.outerHTML).slice(0, 60));
  const cut = (a, b) => ({
    left: Math.max(a.left, b.left), right: Math.min(a.right, b.right),
    top: Math.max(a.top, b.top), bottom: Math.min(a.bottom, b.bottom),
  });
  const widthOf = (box) => box.right - box.left;
  const heightOf = (box) => box.bottom - box.top;
  const isVisible = (one) => one.checkVisibility({ visibilityProperty: true, opacityProperty: true });
  const leastWidth = 64;
  const everywhere = { left: -1e9, right: 1e9, top: -1e9, bottom: 1e9 };

  /** What is in view of a box inside an element, and the layer that it is drawn in. */
  const visiblePart = (node, from, box) => {
    let reachable = box, shown = cut(box, everywhere), layer = null;
    let scrollsX = false, scrollsY = false, isCut = false;
    const mustBeWhole = node instanceof Element || from.closest(".badge, .chip, .number") !== null;
    const confine = (frame, mayCut) => {
      const rest = cut(reachable, frame);
      const isSmaller =
        widthOf(rest) < widthOf(reachable) - 1.5 || heightOf(rest) < heightOf(reachable) * 0.7;
      isCut ||= isSmaller && !mayCut && widthOf(reachable) > 0 && heightOf(reachable) > 0;
      reachable = rest;
    };
    for (let at = from; at !== null; at = at.parentElement) {
      const style = getComputedStyle(at);
      if (style.clipPath === "inset(50%)" || at.matches(".skip")) return null;
      if (/fixed|sticky/.test(style.position) || at.matches("[popover], [role=tooltip]")) layer ??= at;
      if (style.overflowX === "visible" && style.overflowY === "visible") {
        const hasEdges = style.borderRightWidth !== "0px" || style.boxShadow !== "none";
        const isBeyond = widthOf(shown) > 0 && shown.right > at.getBoundingClientRect().right + 1;
        if (hasEdges && isBeyond && layer === null)
          faults.add("sticking out: " + nameOf(node));
        continue;
      }
      if (at === document.body || at === document.documentElement) continue;
      const frame = at.getBoundingClientRect();
      shown = cut(shown, frame);
      scrollsX ||= /auto|scroll/.test(style.overflowX);
      scrollsY ||= /auto|scroll/.test(style.overflowY);
      const { left, right } = scrollsX ? everywhere : frame;
      const { top, bottom } = scrollsY ? everywhere : frame;
      const hasEllipsis = style.textOverflow === "ellipsis" || style.webkitLineClamp !== "none";
      confine({ left, right, top, bottom }, hasEllipsis && !mustBeWhole);
      if (at === top) break;
    }
    if (!scrollsX) confine({ ...everywhere, left: 0, right: innerWidth }, false);
    if (isCut) faults.add("clipped: " + nameOf(node));
    return widthOf(shown) > 0 && heightOf(shown) > 0 ? { node, from, layer, ...shown } : null;
  };

  const parts = [];
  const walker = document.createTreeWalker(top, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node !== null; node = walker.nextNode()) {
    const from = node.parentElement;
    if (node.data.trim() === "" || !isVisible(from)) continue;
    const range = document.createRange();
    range.selectNode(node);
    const lines = [...range.getClientRects()];
    parts.push(...lines.map((box) => visiblePart(node, from, box)));
    const { width } = range.getBoundingClientRect();
    if (new Set(lines.map((box) => box.top)).size > 3 && width < leastWidth && !from.closest(".unseen"))
      faults.add("squeezed: " + nameOf(node));
  }
  for (const control of top.querySelectorAll("button, input, select, textarea")) {
    if (isVisible(control))
      parts.push(visiblePart(control, control.parentElement, control.getBoundingClientRect()));
  }
  for (const one of top.querySelectorAll("*")) {
    const style = getComputedStyle(one);
    const isShortened = style.textOverflow === "ellipsis" && one.scrollWidth > one.clientWidth + 1;
    if (isShortened && one.clientWidth < leastWidth && one.checkVisibility() && style.clipPath === "none")
      faults.add("squeezed: " + nameOf(one));
  }

  const seen = parts.filter((part) => part !== null).sort((a, b) => a.top - b.top);
  seen.forEach((a, at) => {
    for (let next = at + 1; next < seen.length && seen[next].top < a.bottom; next++) {
      const b = seen[next];
      if (a.layer !== b.layer || a.node.contains(b.node) || b.node.contains(a.node)) continue;
      const both = cut(a, b);
      if (widthOf(both) > 1.5 && heightOf(both) > Math.min(heightOf(a), heightOf(b)) * 0.35)
        faults.add("overlapping: " + nameOf(a.node) + " and " + nameOf(b.node));
    }
  });
  if (top !== document.body && top.scrollWidth > top.clientWidth + 1)
    faults.add("the dialog scrolls sideways");
  if (document.documentElement.scrollWidth > innerWidth) faults.add("the page is wider than the window");
  return [...faults].slice(0, 20);
}`;
