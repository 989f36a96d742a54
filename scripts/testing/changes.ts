/** Asks git which files of a checkout have changed. */
import { capture, must } from "@/src/adapters/lab_hosts/process.ts";

export interface Changes {
  /** The revision that the files are compared with. */
  readonly since: string;
  /** Edited, new and deleted files. A renamed file is there with both names. */
  readonly files: readonly string[];
}

/**
 * The changes since the checkout's branch left `revision`, committed or not. The default is the
 * first of these that has any: uncommitted changes, the commits that main lacks, the last commit.
 * @throws Error if git does not know the revision, or if nothing has changed
 */
export async function changesOf(cwd: string, revision?: string): Promise<Changes> {
  const names = async (...args: string[]) =>
    (await must(["git", ...args], { cwd })).split("\0").filter((name) => name !== "");
  const untracked = await names("ls-files", "-z", "--others", "--exclude-standard");
  const revisions = revision === undefined ? ["HEAD", "main", "HEAD~1"] : [revision];
  for (const since of revisions) {
    const { code, stdout } = await capture(["git", "merge-base", "--", since, "HEAD"], { cwd });
    if (code !== 0 && revision === undefined) continue;
    if (code !== 0) throw new Error(`${since} is no revision of this history: see git log`);
    const tracked = await names("diff", "-z", "--name-only", "--no-renames", stdout.trim(), "--");
    const files = [...new Set([...tracked, ...untracked])].sort();
    if (files.length > 0) return { since, files };
  }
  throw new Error(`no file has changed since ${revisions[0]}: name an older revision`);
}
