/** Each limit as its text in the source code, and its text in docs/reference/limits.md. */
export const REPO_LIMITS = [
  ["MAX_REPOS = 100;", "| 100; 150 |"],
  ["MAX_STACKS = 150;", "| 100; 150 |"],
] as const;
