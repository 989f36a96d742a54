import { isMap, isScalar, isSeq, parseDocument } from "yaml";

const LABELS = ["fleet.domain", "io.fleet.domain"];

/**
 * Adds a domain to a service of a compose file, and keeps the comments.
 * @throws Error if the labels come from elsewhere, or if other services share them
 */
export function withDomain(text: string, service: string, domain: string): string {
  const file = parseDocument(text, { schema: "failsafe", merge: true });
  const byHand = new Error(
    `The stack's file has no labels that are only those of ${service}: edit the stack, and add ${domain} to fleet.domain under deploy.labels.`,
  );
  const path = ["services", service, "deploy", "labels"];
  let merged = file.toJS();
  if (!merged?.services?.[service] || merged.services[service].extends) throw byHand;
  for (const [i, key] of path.entries()) {
    merged = merged?.[key];
    const node = file.getIn(path.slice(0, i + 1));
    const isOwn = (isMap(node) || isSeq(node)) && !node.anchor;
    if (merged !== undefined && !isOwn) throw byHand;
  }
  const labels = file.getIn(path);
  if (isSeq(labels)) {
    const old = labels.items.filter(isScalar).find(({ value }) =>
      LABELS.includes(String(value).split("=")[0]!)
    );
    if (old) old.value = `${old.value} ${domain}`;
    else labels.add(`${LABELS[0]}=${domain}`);
  } else {
    const label = LABELS.find((name) => merged?.[name]);
    file.setIn([...path, label ?? LABELS[0]], label ? `${merged[label]} ${domain}` : domain);
  }
  return file.toString({ lineWidth: 0, flowCollectionPadding: false });
}
