/** Makes requests of routes' patterns, for the tests that call every route. */

/** Asks each route for its fullest answer. Each route ignores the parameters of the others. */
export const QUERY =
  "?since=0&until=9999999999&stdout=1&stderr=1&verbose=1&all=1&status=1&details=1";

/** The route's path with a version's number, and with `reference` for each other parameter. */
export const pathOf = (route: string, reference: string, version = "1"): string =>
  route.replace(/:version(\{.*\})?/, version).replace(/:\w+(\{[^/]*\})?/g, reference);
