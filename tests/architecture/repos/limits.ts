/** Each limit as its text in the source code, and its text in docs/reference/git.md. */
export const REPO_LIMITS = [
  ["MAX_REPOS = 100;", "at most 100 repositories"],
  ["MAX_STACKS = 150;", "150 stacks each"],
] as const;
