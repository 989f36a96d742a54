/** The flag of all commands that print the plan of a deployment. */
export const SHOW_VALUES = [
  "--show-values",
  "Show changed variables, commands and labels with their values",
] as const;
