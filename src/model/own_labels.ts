type Labels = Readonly<Record<string, string>>;

/**
 * Returns the value of one of fleet's labels. Users may begin each label with `fleet.` or with
 * `io.fleet.`. If they set both, the spelling in `name` wins.
 */
export function ownLabel(labels: Labels | undefined, name: string): string | undefined {
  return labels?.[name] ?? labels?.[name.startsWith("io.") ? name.slice(3) : `io.${name}`];
}
