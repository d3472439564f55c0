// Changes the page in place, so that a refresh keeps the focus and whatever text is selected.

// Gives an element these children, and touches only what differs. If that would touch selected text, nothing
// changes: half of a table would be older than the rest. The element is then marked, and its section says so.
export function patch(element, children, { mayPause = true } = {}) {
  const edits = [...editsOf(element, children)];
  const isPaused = mayPause && edits.some(({ lost }) => lost && isSelected(lost));
  element.toggleAttribute("data-paused", isPaused);
  if (!isPaused) edits.forEach(({ apply }) => apply());
}

function isSelected(node) {
  const selection = getSelection();
  return !selection.isCollapsed && selection.getRangeAt(0).intersectsNode(node);
}

// Yields { apply, lost }, where `lost` is the node whose text goes, if there is one.
function* editsOf(element, children) {
  const present = [...element.childNodes];
  for (const [number, wanted] of children.entries()) {
    const node = present[number];
    if (!node) {
      yield { apply: () => element.append(wanted) };
    } else if (node.nodeName !== wanted.nodeName || node.nodeValue !== wanted.nodeValue) {
      yield { lost: node, apply: () => node.replaceWith(wanted) };
    } else if (node instanceof Element) {
      yield { apply: () => copyAttributes(wanted, node) };
      yield* editsOf(node, [...wanted.childNodes]);
    }
  }
  for (const node of present.slice(children.length)) yield { lost: node, apply: () => node.remove() };
}

// The page's security policy refuses `style` as an attribute.
function copyAttributes(source, target) {
  for (const name of target.getAttributeNames()) {
    if (!source.hasAttribute(name)) target.removeAttribute(name);
  }
  for (const { name, value } of source.attributes) {
    if (target.getAttribute(name) === value) continue;
    if (name === "style") target.style.cssText = value;
    else target.setAttribute(name, value);
  }
}
