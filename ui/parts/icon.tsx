import type { IconNode } from "lucide";
import { h } from "preact";

/** Decoration beside a text. Screen readers skip it. */
export function Icon({ of }: { of: IconNode }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      {of.map(([tag, attributes]) => h(tag, attributes as Record<string, unknown>))}
    </svg>
  );
}
