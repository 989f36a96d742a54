import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { Hono } from "hono";
import { kindOf } from "../../../base/errors.ts";
import type { Backend } from "../../backend.ts";
import { attachmentRoutes } from "./attachments.ts";

const MAC = "02:42:0a:00:00:09";

/**
 * Creates a container on the cluster network `back`. Returns the request to the engine and the
 * answer to the client.
 */
async function create(body: unknown) {
  const place = { taskId: "t1", address: "10.0.0.9", mac: MAC, gateway: "10.0.0.1" };
  const backend = {
    localState: () => ({ state: "active", manager: true }),
    attachments: {
      find: (name: string) => Promise.resolve(name === "back" ? { id: "net", name } : undefined),
      attach: () => Promise.resolve(place),
    },
  } as unknown as Backend;
  let asked: Record<string, unknown> = {};
  const app = new Hono();
  attachmentRoutes(app, backend, (_target, init) => {
    asked = JSON.parse(init.body ?? "{}");
    return Promise.resolve(Response.json({ Id: "c1", Warnings: ["swap"] }, { status: 201 }));
  });
  const request = { method: "POST", body: JSON.stringify(body) };
  const response = await app.request("/containers/create", request);
  strictEqual(response.status, 201);
  return { asked, said: await response.json() as unknown };
}

Deno.test("a MAC address that the user chose is replaced, with a warning", async () => {
  const HostConfig = { NetworkMode: "back" };
  const own = "02:00:00:00:00:77";
  const warning = `network back assigns MAC addresses itself: the container has ${MAC}, not ${own}`;
  for (
    const choice of [
      { MacAddress: own },
      { NetworkingConfig: { EndpointsConfig: { back: { MacAddress: own } } } },
    ]
  ) {
    const { asked, said } = await create({ HostConfig, ...choice });
    deepStrictEqual(said, { Id: "c1", Warnings: ["swap", warning] });
    // The engine refuses a container-wide MAC address that differs from the endpoint's.
    strictEqual("MacAddress" in asked, false);
    deepStrictEqual(asked["NetworkingConfig"], {
      EndpointsConfig: { back: { MacAddress: MAC, IPAMConfig: { IPv4Address: "10.0.0.9" } } },
    });
  }
});

Deno.test("there is no warning without a chosen MAC address, or with the right one", async () => {
  const HostConfig = { NetworkMode: "back" };
  for (const choice of [{}, { MacAddress: "" }, { MacAddress: MAC.toUpperCase() }]) {
    const { said } = await create({ HostConfig, ...choice });
    deepStrictEqual(said, { Id: "c1", Warnings: ["swap"] });
  }
});

Deno.test("a container whose first network is the engine's own keeps its MAC address there", async () => {
  const own = "02:00:00:00:00:77";
  const { asked } = await create({
    MacAddress: own,
    HostConfig: { NetworkMode: "bridge" },
    NetworkingConfig: { EndpointsConfig: { back: {} } },
  });
  strictEqual(asked["MacAddress"], own);
});

Deno.test("connecting a container a second time is refused in Docker's words", async () => {
  const backend = {
    localState: () => ({ state: "active", manager: true }),
    attachments: {
      find: () => Promise.resolve({ id: "net", name: "back" }),
      attach: () => Promise.reject(new Error("the container is on the network already")),
    },
  } as unknown as Backend;
  const app = new Hono();
  app.onError((error) => Response.json({ kind: kindOf(error), message: error.message }));
  const NetworkSettings = { Networks: { back: {} } };
  attachmentRoutes(
    app,
    backend,
    () => Promise.resolve(Response.json({ Id: "c1", Name: "/web", NetworkSettings })),
  );
  const body = JSON.stringify({ Container: "web" });
  const answer = await app.request("/networks/back/connect", { method: "POST", body });
  deepStrictEqual(await answer.json(), {
    kind: "conflict",
    message: "web is already attached to network back",
  });
});

Deno.test("an attachment that could not be released ends with the next connect or disconnect", async () => {
  let attached: string[] = [];
  let hasLeader = true;
  let count = 0;
  const backend = {
    localState: () => ({ state: "active", manager: true }),
    attachments: {
      find: () => Promise.resolve({ id: "net", name: "back" }),
      attach: () => {
        const taskId = `t${++count}`;
        attached.push(taskId);
        return Promise.resolve({ taskId, address: `10.0.0.${count}`, gateway: "10.0.0.254" });
      },
      release: ({ taskIds, containerId }: { taskIds: string[]; containerId?: string }) => {
        if (!hasLeader) return Promise.reject(new Error("no manager leads"));
        attached = containerId === "c1" ? [] : attached.filter((id) => !taskIds.includes(id));
        return Promise.resolve();
      },
    },
  } as unknown as Backend;
  let isRefused = true;
  const app = new Hono();
  attachmentRoutes(app, backend, (target, { method }) => {
    if (method === "GET") return Promise.resolve(Response.json({ Id: "c1", Name: "/web" }));
    // The cluster loses its leader just as the engine refuses to connect the container.
    if (isRefused && target.endsWith("/connect")) hasLeader = false;
    return Promise.resolve(Response.json({}, { status: isRefused ? 403 : 200 }));
  });
  const ask = async (what: string) => {
    const body = JSON.stringify({ Container: "web" });
    return (await app.request(`/networks/back/${what}`, { method: "POST", body })).status;
  };
  strictEqual(await ask("connect"), 403);
  deepStrictEqual(attached, ["t1"]);
  hasLeader = true;
  strictEqual(await ask("disconnect"), 403);
  deepStrictEqual(attached, []);
  strictEqual(await ask("connect"), 403);
  deepStrictEqual(attached, ["t2"]);
  [hasLeader, isRefused] = [true, false];
  strictEqual(await ask("connect"), 200);
  deepStrictEqual(attached, ["t3"]);
});
