/**
 * People may begin each label that they set with `fleet.` or with `io.fleet.`. Code names a label
 * by its first spelling, and reads it with {@link ownLabel}.
 * Labels that fleet writes itself have one spelling, and are read directly.
 */
type Labels = Readonly<Record<string, string>>;

export const isOwnLabel = (name: string): boolean =>
  name.startsWith("fleet.") || name.startsWith("io.fleet.");

/** The same label with the other prefix. */
export const otherSpelling = (name: string): string =>
  name.startsWith("io.") ? name.slice(3) : `io.${name}`;

/** The value of one of fleet's labels. If both spellings are set, the one in `name` wins. */
export function ownLabel(labels: Labels | undefined, name: string): string | undefined {
  return labels?.[name] ?? labels?.[otherSpelling(name)];
}

/**
 * Returns the labels with a new value for `name`, under the spelling that they already have.
 * Without a value, removes both spellings.
 */
export function withOwnLabel(labels: Labels | undefined, name: string, value?: string): Labels {
  const other = otherSpelling(name);
  const next = { ...labels };
  const kept = other in next && !(name in next) ? other : name;
  for (const key of [name, other]) {
    if (key === kept && value !== undefined) next[key] = value;
    else delete next[key];
  }
  return next;
}
