/** The line of a compose file that chooses the rules of Docker Compose. */
const LINE = /^x-fleet-rules:.*\r?\n?/m;

export const hasComposeRules = (text: string): boolean =>
  /^x-fleet-rules:\s*["']?compose\b/m.test(text);

/** Adds or removes the line. It comes last, so that all other lines keep their numbers. */
export function withComposeRules(text: string, isWanted: boolean): string {
  if (hasComposeRules(text) === isWanted) return text;
  const rest = text.replace(LINE, "");
  if (!isWanted) return rest;
  return `${rest}${rest === "" || rest.endsWith("\n") ? "" : "\n"}x-fleet-rules: compose\n`;
}
