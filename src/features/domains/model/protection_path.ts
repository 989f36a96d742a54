/** The API's path for the protection of a domain such as `example.com/admin`. */
export function protectionPath(name: string): string {
  const host = name.split("/", 1)[0]!;
  const path = name.slice(host.length);
  const query = path ? `?path=${encodeURIComponent(path)}` : "";
  return `/fleet/domains/${encodeURIComponent(host)}/protection${query}`;
}
