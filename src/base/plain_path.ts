// deno-lint-ignore no-control-regex
const CONTROL = /[\x00-\x1f\x7f]/;

/**
 * Whether every server reads `path` the same way. Once decoded, the path must begin with a slash
 * and have no control characters, and no segment may be empty, `.` or `..`. The Docker Engine
 * normalises paths that break these rules, so it could serve a different path from the one that was
 * checked.
 */
export function isPlainPath(path: string): boolean {
  let decoded: string;
  try {
    decoded = decodeURIComponent(path);
  } catch {
    return false;
  }
  const [before, ...parts] = decoded.split(/[/\\]/);
  // A trailing slash is allowed.
  const last = parts.length - 1;
  return before === "" && last >= 0 && !CONTROL.test(decoded) &&
    parts.every((part, at) => part !== "." && part !== ".." && (part !== "" || at === last));
}
