// Updates the document in place, so that a refresh keeps the focus, text selection, typed input and open <details>.
// Event listeners are not copied; main.ts listens on the document instead.

/** Makes `target`'s children match `source`'s, moving nodes out of `source`. Reuses elements whose tag and ID match. */
export function patchChildren(target: Element, source: Element): void {
  const wanted = [...source.childNodes];
  for (const [i, node] of wanted.entries()) {
    const old = target.childNodes[i];
    if (!old) {
      target.append(node);
    } else if (old instanceof Text && node instanceof Text) {
      if (old.data !== node.data) old.data = node.data;
    } else if (
      old instanceof Element &&
      node instanceof Element &&
      old.tagName === node.tagName &&
      old.id === node.id
    ) {
      patchAttributes(old, node);
      patchChildren(old, node);
    } else {
      old.replaceWith(node);
    }
  }
  while (target.childNodes.length > wanted.length) target.lastChild?.remove();
}

function patchAttributes(target: Element, source: Element): void {
  for (const name of new Set([...target.getAttributeNames(), ...source.getAttributeNames()])) {
    const value = source.getAttribute(name);
    if (name === 'open' || value === target.getAttribute(name)) continue;
    if (value === null) target.removeAttribute(name);
    else target.setAttribute(name, value);
  }
}
