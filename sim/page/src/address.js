// Keeps what the page shows in its address, so that a reload or a link gives the same view.

/** Browsers refuse more than about 200 changes of the address in ten seconds. So after a few, changes are delayed. */
const AT_ONCE = 40;
const PERIOD_MS = 10_000;
const DELAY_MS = 150;

/** The part of an address for `view`, an object of texts. Empty texts are left out. */
export function fragmentOf(view) {
  const fragment = String(new URLSearchParams(Object.entries(view).filter(([, value]) => value)));
  return fragment && `#${fragment}`;
}

/** Calls `show` with the view in the address, now and when the user changes it. Its texts may be anything. */
export function followAddress(show) {
  const read = () => show(Object.fromEntries(new URLSearchParams(location.hash.slice(1))));
  addEventListener('hashchange', read);
  read();
}

/** Returns a function to call after each change. It writes the result of `view` into the address. */
export function addressWriter(view) {
  let [times, isDue] = [[], false];
  const write = () => {
    isDue = false;
    const fragment = fragmentOf(view());
    if (fragment === location.hash) return;
    times.push(performance.now());
    try {
      history.replaceState(null, '', location.href.split('#')[0] + fragment);
    } catch {
      // The frame of `--beside` has no address, and a viewer may forbid changes. The page works without them.
    }
  };
  return () => {
    if (isDue) return;
    isDue = true;
    times = times.filter((time) => time > performance.now() - PERIOD_MS);
    if (times.length < AT_ONCE) queueMicrotask(write);
    else setTimeout(write, DELAY_MS);
  };
}

/** The number in a text of the address. Undefined if it has none. */
export function numberIn(text) {
  return text && Number.isFinite(Number(text)) ? Number(text) : undefined;
}
