// Makes elements. Text is always set as text, so that what a run says can never become part of the page.

/** An element with attributes and children, which are elements or text. */
export function element(name, attributes = {}, ...children) {
  const made = document.createElement(name);
  for (const [attribute, value] of Object.entries(attributes)) {
    if (attribute === 'onclick') made.addEventListener('click', value);
    else if (value !== undefined && value !== false) made.setAttribute(attribute, value === true ? '' : value);
  }
  made.append(...children.filter((child) => child !== null && child !== undefined));
  return made;
}

/** Replaces the children of `parent`. If one had the focus, it goes to the new child with the same id, or to `parent`. */
export function refill(parent, ...children) {
  const focused = parent.contains(document.activeElement) && document.activeElement;
  parent.replaceChildren(...children);
  if (focused) (byId(focused.id) ?? parent).focus({ preventScroll: true });
}

export const byId = (id) => document.getElementById(id);
