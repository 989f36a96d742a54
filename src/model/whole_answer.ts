/**
 * With the value `true`, a public route sends its whole answer instead of the public one. The
 * command line and the dashboard's page ask for that; it can change in any release.
 */
export const WHOLE_ANSWER_HEADER = "Fleet-Whole-Answer";
