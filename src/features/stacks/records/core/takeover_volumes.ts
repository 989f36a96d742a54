/** Reads the volumes that a stack has taken over from Docker Compose. */
import { decode, map, obj, str } from "@/src/model/json.ts";
import { TAKEOVER_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { View } from "@/src/model/view.ts";
import type { StackData } from "../model/stack.ts";
import { volumeEntries } from "./data_entries.ts";
import { dataText } from "./data_text.ts";

/** What a takeover from Compose has noted: by service and mount path, the name of each volume. */
const TakeoverRecord = obj({ volumes: map(map(str)) });

/**
 * The stack's list of data, followed by the volumes that it took over from Compose. The record of
 * that takeover stays a config, because the command line writes it before the stack exists.
 */
export function dataOf(view: View, stack: string): StackData[] {
  const listed = view.get("stack", stack)?.Data ?? [];
  return [...listed, ...takeoverVolumes(view, stack)];
}

/** The volumes in the newest record of a takeover. A record that cannot be read has none. */
function takeoverVolumes(view: View, stack: string): StackData[] {
  const [record] = [...view.all("config")]
    .filter(({ Spec }) => Spec.Labels?.[TAKEOVER_LABEL] === stack)
    .sort((a, b) => b.Version.Index - a.Version.Index);
  if (!record) return [];
  try {
    const { volumes } = decode(TakeoverRecord, JSON.parse(dataText(record)), "takeover");
    return Object.entries(volumes).flatMap(([service, byPath]) => volumeEntries(service, byPath));
  } catch {
    return [];
  }
}
