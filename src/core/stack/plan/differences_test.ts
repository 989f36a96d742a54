import assert from "node:assert/strict";
import { specDifferences } from "./differences.ts";

const spec = (Image: string, ...architectures: string[]) => ({
  TaskTemplate: {
    ContainerSpec: { Image },
    Placement: { Platforms: architectures.map((Architecture) => ({ Architecture })) },
  },
});

Deno.test("the platforms that come with a new image are no change of their own", () => {
  const fields = (...pair: Parameters<typeof specDifferences>) =>
    specDifferences(...pair).map(({ field }) => field);
  assert.deepEqual(fields(spec("a:1", "amd64"), spec("a:2")), ["Image"]);
  assert.deepEqual(fields(spec("a:1", "amd64"), spec("a:1", "arm64")), ["Placement.Platforms"]);
});

Deno.test("a change names its variables, and has their values only on request", () => {
  const withEnv = (...Env: string[]) => ({ TaskTemplate: { ContainerSpec: { Env } } });
  const [change] = specDifferences(withEnv("A=1", "B=2", "C=3"), withEnv("A=1", "B=4", "D=5"));
  assert.deepEqual([change?.before, change?.after], ["", "B changes, + D, - C"]);
  const { before, after } = change!.withValues!;
  assert.deepEqual([before, after], ["B=2, C=3", "B=4, D=5"]);
});

Deno.test("a long value loses only the parts that do not change", () => {
  const same = "x".repeat(200);
  const withEnv = (...Env: string[]) => ({ TaskTemplate: { ContainerSpec: { Env } } });
  const long = (word: string) =>
    withEnv(`A=${same}${word}1${same}${word}2${same}`, `B=${same}${word}3`);
  const { before, after } = specDifferences(long("old"), long("new"))[0]!.withValues!;
  assert.match(before, /^…x{30}old1x{200}old2x+…, …x{30}old3$/);
  assert.match(after, /^…x{30}new1x{200}new2x+…, …x{30}new3$/);
});
