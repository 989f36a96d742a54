import { FleetError } from "../../base/errors.ts";

/** Non-breaking spaces. Texts from web pages often have them, and YAML reads them as letters. */
const ODD_SPACE = /[\u00a0\u2007\u202f]/;
/** The start of a line up to its value: the indentation, dashes of lists, and a key. */
const BEFORE_VALUE = /^[ \t-]*([^\s#-][^\s#]*: *)?$/;

/**
 * Adds the place of a non-breaking space to the refusal of a compose file, because the user cannot
 * see this cause. `texts` has the files by name. Other errors are returned unchanged.
 */
export function withOddSpace(error: unknown, texts: ReadonlyMap<string, string>): unknown {
  if (!(error instanceof FleetError) || error.kind !== "invalid") return error;
  for (const [name, text] of texts) {
    for (const [i, line] of text.split(/\r\n?|\n/).entries()) {
      const column = line.search(ODD_SPACE);
      if (column < 0) continue;
      const place = `${name}:${i + 1}:`;
      // Values and comments may contain such spaces, so these count only in the refused line.
      if (!BEFORE_VALUE.test(line.slice(0, column)) && !error.message.startsWith(place)) continue;
      const hint = `${place}${column + 1} has a non-breaking space: replace it with a plain one`;
      return new FleetError("invalid", `${error.message}; ${hint}`, { cause: error });
    }
  }
  return error;
}
