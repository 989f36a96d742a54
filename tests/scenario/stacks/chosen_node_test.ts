/** Only a person puts an app on a machine. n1 is at home, and n2 and n3 are rented. */
import assert from "node:assert/strict";
import { chosenMigrations } from "@/src/features/stacks/placement/core/chosen_nodes.ts";
import { maybeMoveHome, startProjectOn } from "@/src/features/stacks/placement/core/home.ts";
import { chosenAs, exposureOn } from "@/src/model/ports/exposure.ts";
import { clusterOf } from "@/src/model/view.ts";
import { Project } from "./project_cluster.ts";

class Rented extends Project {
  constructor() {
    super();
    for (const id of ["n2", "n3"]) {
      const Overlay = { InternetAddrs: [`203.0.113.${id[1]}`] };
      this.updateNode(id, (node) => ({ ...node, Description: { ...node.Description, Overlay } }));
    }
  }

  found(): this {
    const Founder = chosenAs(this.store, this.store.get("node", "n1")!);
    this.write((tx) => tx.update("cluster", { ...clusterOf(tx)!, Founder }));
    return this;
  }

  migrate(): void {
    for (const { table, convert } of chosenMigrations) {
      for (const object of [...this.store.all(table)]) {
        this.write((tx) => convert(tx, object as never));
      }
    }
  }

  /** The rented nodes at which the app is open. */
  async open(): Promise<string> {
    await this.run();
    const service = this.store.byName("service", "s_web")!;
    return ["n2", "n3"]
      .filter((id) => exposureOn(this.store, service, this.store.get("node", id)!) === "open")
      .join();
  }
}

const WEB = { web: "" };

Deno.test("a drain, a lost home and its removal open nothing", async () => {
  const cluster = await new Rented().found().up(WEB, "n1");
  cluster.offer("n1", "drain");
  assert.notEqual(await cluster.nodes(WEB), "n1");
  assert.equal(await cluster.open(), "");
  cluster.write((tx) => tx.remove("node", "n1"));
  assert.equal(await cluster.open(), "");
});

Deno.test("a home by chance is closed, also after a return, and a move by a person opens", async () => {
  const cluster = await new Rented().found().up(WEB, "n2");
  cluster.write((tx) => startProjectOn(tx, "s", "n2"));
  cluster.write((tx) => maybeMoveHome(tx, "s", "n3", "drain"));
  cluster.write((tx) => maybeMoveHome(tx, "s", "n2"));
  assert.equal(await cluster.open(), "");
  cluster.perform("stack.move", { name: "s", to: "n3" });
  assert.equal(await cluster.open(), "n3");
  cluster.perform("stack.move", { name: "s", to: "n1" });
  assert.equal(await cluster.open(), "");
});

Deno.test("a new app is open on the machine that has its folder", async () => {
  const cluster = await new Rented().found().up(WEB);
  cluster.storeStack();
  cluster.write((tx) => startProjectOn(tx, "s", "n3"));
  assert.equal(await cluster.open(), "n3");
});

Deno.test("a person who moves all data of an app puts the app there", async () => {
  const cluster = await new Rented().found().up({ web: "volumes: [a:/d]" }, "n1");
  cluster.perform("volume.move", { name: "s_a", from: "n1", to: "n2" });
  await cluster.finishMoves();
  assert.equal(await cluster.open(), "n2");
});

Deno.test("the upgrade closes a public home, unless a person has moved the app there", async () => {
  const services = { web: "volumes: [a:/d]" };
  const byChance = await new Rented().up(services, "n2");
  assert.equal(await byChance.open(), "n2,n3");
  byChance.migrate();
  assert.deepEqual(clusterOf(byChance.store)?.Founder, { NodeID: "n1", IsPublic: false });
  assert.equal(await byChance.open(), "");

  const moved = await new Rented().up(services, "n1");
  moved.perform("stack.move", { name: "s", to: "n2" });
  await moved.finishMoves();
  const { Chosen: _, ...older } = moved.store.get("stack", "s")!;
  moved.write((tx) => tx.update("stack", older));
  moved.migrate();
  assert.equal(await moved.open(), "n2");
});
