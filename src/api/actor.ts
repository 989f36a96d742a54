import type { Backend } from "./backend.ts";

/**
 * Wraps `backend` so that every call is attributed to `actor`. `actor` is the user's name as the
 * audit log shows it, such as `root (uid 0)`, `certificate alice` or
 * `root (uid 0) via dashboard`.
 */
export function asActor(backend: Backend, actor: string): Backend {
  return withCall(
    backend,
    (method, args, signal) => backend.call(method, args, signal, actor),
  );
}

/** Returns `backend` with its `call` replaced. */
export function withCall(backend: Backend, call: Backend["call"]): Backend {
  return withMethods(backend, { call });
}

/** Returns `backend` with some of its methods replaced. */
export function withMethods(backend: Backend, methods: Partial<Backend>): Backend {
  const bound = new Map<PropertyKey, unknown>();
  return new Proxy(backend, {
    get(target, key) {
      if (Object.hasOwn(methods, key)) return methods[key as keyof Backend];
      const value = Reflect.get(target, key, target) as unknown;
      if (typeof value !== "function") return value;
      let method = bound.get(key);
      // Bind methods to `target`: they use private fields, which are not accessible through a
      // proxy.
      if (!method) bound.set(key, method = value.bind(target));
      return method;
    },
  });
}
