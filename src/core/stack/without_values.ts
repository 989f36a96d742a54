/** A value can contain quotes, so a match reaches from the first quote to the last. */
const QUOTED = /".*"/s;
/** The end of a message such as `must be a number, not VALUE`. */
const INSTEAD = /, not (?!a (list|mapping|single value)$).*/s;

/**
 * Removes the values from a message about a compose file, for readers who may not see the file or
 * its variables. A message can repeat a value only in double quotes or after ", not".
 * `tests/fuzz/compose_test.ts` looks for messages that break this rule.
 */
export function withoutValues(message: string): string {
  return message.replace(QUOTED, '"…"').replace(INSTEAD, "");
}
