/** Finds the version that has written some data, if its stack has gone back to older images. */
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { storedVersions } from "../model/stack_lookups.ts";

export function abandonedVersionAt(view: View, stack: string, at: string): number | undefined {
  const haveRun = storedVersions(view, stack).filter(({ Aborted }) => Aborted === undefined);
  const [present] = haveRun;
  const writer = haveRun.find(({ Time }) => Time <= at);
  if (!present || !writer || imagesOf(writer) === imagesOf(present)) return undefined;
  const hasGoneBack = haveRun
    .some((version) => version.Number < writer.Number && imagesOf(version) === imagesOf(present));
  return hasGoneBack ? writer.Number : undefined;
}

const imagesOf = ({ Parts }: Version): string =>
  (Parts?.Services ?? []).map(({ Image }) => Image).sort().join();
