/** An app with one volume of many files, for the benchmarks of backups and moves. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { dirname } from "node:path";
import type { FleetLab } from "../lab/support/fleet_lab.ts";

const COMPOSE = `services:
  app:
    image: busybox:latest
    init: true
    command: [sleep, "99999"]
    volumes: ["data:/data"]
volumes: {data: {}}
`;

/** The path and the size of a tree's file number `n`. */
export type Shape = (n: number) => { readonly path: string; readonly bytes: number };

const SHAPES: Readonly<Record<string, Shape>> = {
  /** 200 files of up to 4 kB in each folder. */
  wide: (n) => ({ path: `${Math.floor(n / 200)}/file${n}`, bytes: 100 + n * 37 % 3_900 }),
  /** Eight files in each folder, at every depth. Every 100th file has 1 MB. */
  deep: (n) => ({
    path: `${[...Math.floor(n / 8).toString(4)].join("/")}/file${n}`,
    bytes: n % 100 === 0 ? 1_000_000 : n * 997 % 20_000,
  }),
};

export function shapeNamed(name: string = "wide"): Shape {
  const shape = SHAPES[name];
  assert.ok(shape, `the trees are ${Object.keys(SHAPES).join(" and ")}`);
  return shape;
}

/** Deploys the app on h1, with its compose file in `folder`. Returns the folder of its volume. */
export async function deployFilled(
  { lab, folder }: { readonly lab: FleetLab; readonly folder: string },
  stack: string,
  count: number,
  shape: Shape,
): Promise<string> {
  await Deno.writeTextFile(`${folder}/compose.yaml`, COMPOSE);
  await lab.fleet("h1", "stack", "deploy", "-c", `${folder}/compose.yaml`, stack);
  const { Mountpoint } = await lab.get<{ Mountpoint: string }>("h1", `/volumes/${stack}_data`);
  for (let n = 0; n < count; n++) {
    const { path, bytes } = shape(n);
    Deno.mkdirSync(dirname(`${Mountpoint}/${path}`), { recursive: true });
    Deno.writeFileSync(`${Mountpoint}/${path}`, randomBytes(bytes));
  }
  return Mountpoint;
}
