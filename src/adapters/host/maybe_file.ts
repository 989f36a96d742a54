/** Whether `path` exists. Follows symlinks. @throws any error other than "not found" */
export function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** A file's text, or "" if the file cannot be read. Meant for files in `/proc` and `/sys`. */
export function textOrEmpty(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "";
  }
}
