import { Document, visit } from "yaml";
import { escaped } from "@/src/base/printable.ts";

/** Strings that need no quotes in any YAML version. */
const PLAIN = /^(?!(true|false|yes|no|on|off|null|y|n)$)[a-z_/][\w./+-]*$/i;

/** Writes JSON values as YAML blocks that are safe to print, with each string on one line. */
export function toYaml(value: unknown): string {
  const document = new Document(value, { aliasDuplicateObjects: false });
  visit(document, {
    Scalar(_key, node) {
      if (typeof node.value === "string" && !PLAIN.test(node.value)) node.type = "QUOTE_DOUBLE";
    },
  });
  return escaped(document.toString({ lineWidth: 0, doubleQuotedAsJSON: true }));
}
