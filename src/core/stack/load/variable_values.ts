/**
 * Keeps the values of variables out of the messages about a compose file. They can be passwords
 * from `.env`, and a message can end in the log of a CI job.
 */
import { withoutValues } from "../yaml/without_values.ts";
import type { Path } from "../yaml/yaml_source.ts";

/** A variable whose value has gone into the text at `path`. */
export interface VariableUse {
  readonly path: Path;
  readonly name: string;
  readonly value: string;
}

/** A shorter value is found in any message by chance. */
const MIN_SEARCHED_CHARS = 4;
const MAX_NAMED = 5;

/** If the message can quote a variable, it names the variable, and loses its quoted values. */
export function withoutVariableValues(message: string, uses: readonly VariableUse[]): string {
  const discreet = withoutValues(message);
  if (discreet === message) return message;
  // A message can quote a part of a value, so its key counts. With `extends`, it has another key.
  const key = keyOf(message);
  const quoted = uses.filter(({ path, value }) =>
    (key !== undefined && isAtOrBelow(path.join("."), key)) ||
    (value.length >= MIN_SEARCHED_CHARS && message.includes(value) && !discreet.includes(value))
  );
  if (quoted.length === 0) return message;
  const names = [...new Set(quoted.map(({ name }) => `\${${name}}`))].slice(0, MAX_NAMED);
  return `${discreet} (the value uses ${names.join(", ")})`;
}

/** The key of `file:line:column: services.web.ports[0]: …`, as `services.web.ports.0`. */
function keyOf(message: string): string | undefined {
  return /:\d+:\d+: (.+?): /.exec(message)?.[1]?.replaceAll(/\[(\d+)\]/g, ".$1");
}

const isAtOrBelow = (path: string, key: string): boolean => `${path}.`.startsWith(`${key}.`);
