import { useEffect, useLayoutEffect, useReducer, useRef, useState } from "preact/hooks";
import { decoded } from "./decoded.ts";
import { keepLoading, type Loaded } from "./loading.ts";
import { store } from "./store.ts";

/** Redraws the component whenever the store changes. */
export function useStore(): typeof store {
  const [, again] = useReducer((n: number) => n + 1, 0);
  useEffect(() => store.subscribe(() => again(0)), []);
  return store;
}

export function useNow(periodMs = 1_000): number {
  const [now, setNow] = useState(Date.now());
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), periodMs);
    return () => clearInterval(timer);
  }, [periodMs]);
  return now;
}

/** Navigates to the page or dialog at `hash`, without adding a browser history entry. */
export function showPage(hash: string): void {
  history.replaceState(null, "", hash);
  dispatchEvent(new Event("hashchange"));
}

/**
 * Returns to the page behind a dialog that has just closed. Does nothing if the app has already
 * navigated elsewhere. For example, the user may navigate before the close event fires, or the
 * dialog may navigate after removing an object.
 */
export function backTo(page: string): void {
  if (location.hash.startsWith(page)) showPage(page);
}

/**
 * A parameter in the page's URL, such as a filter, with a function that changes it. An empty value
 * removes the parameter from the URL.
 */
export function useParameter(name: string): [string, (value: string) => void] {
  const parameters = () => new URLSearchParams(location.hash.split("?")[1] ?? "");
  const read = () => parameters().get(name) ?? "";
  const [value, setValue] = useState(read);
  useLayoutEffect(() => {
    const onChange = () => setValue(read());
    addEventListener("hashchange", onChange);
    return () => removeEventListener("hashchange", onChange);
  }, [name]);
  const change = (next: string) => {
    const all = parameters();
    if (next === "") all.delete(name);
    else all.set(name, next);
    const path = location.hash.split("?", 1)[0] || "#/";
    history.replaceState(null, "", all.size === 0 ? path : `${path}?${all}`);
    setValue(next);
  };
  return [value, change];
}

/** The path after the `#` in the URL, split at slashes. */
export function useRoute(): readonly string[] {
  const parse = () => location.hash.replace(/^#\/?/, "").split("?", 1)[0]!.split("/").map(decoded);
  const [route, setRoute] = useState(parse);
  // A plain effect runs after the first drawing, and would miss a change in between.
  useLayoutEffect(() => {
    const onChange = () => setRoute(parse());
    addEventListener("hashchange", onChange);
    return () => removeEventListener("hashchange", onChange);
  }, []);
  return route;
}

/**
 * Loads a value whenever `key` changes. With `everyMs`, also polls, waiting that long after each
 * response. Returns the previous value until the new one has arrived.
 */
export function useLoaded<T>(
  key: unknown,
  load: (signal: AbortSignal) => Promise<T>,
  everyMs?: number,
): Loaded<T> {
  const [state, setState] = useState<Loaded<T>>({ kind: "loading" });
  const loader = useRef(load);
  loader.current = load;
  useEffect(() => keepLoading((signal) => loader.current(signal), setState, everyMs), [key]);
  return state;
}
