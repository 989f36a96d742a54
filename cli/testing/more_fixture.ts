import { type DiskPart, sizesOfParts } from "@/src/features/volumes/listing/disk_use.model.ts";
import type { DeployAnswer } from "@/src/features/stacks/request/request.model.ts";
import type {
  StackDetails,
  StackVersion,
} from "@/src/features/stacks/overview/listed_stack.model.ts";
import type {
  DeployTarget,
  ProjectState,
} from "@/src/features/stacks/overview/project_state.model.ts";
import { type Answer, refusal } from "./fake_agent.ts";
import { answerFixture, NETWORKS, NODES, SERVICES, TASKS } from "./fixture.ts";

/** More mock responses for the cluster in fixture.ts: fleet's own routes and other endpoints. */

const LOGS = "2026-11-20T11:59:00.000000001Z";
const STACK = "com.docker.stack.namespace";
const HEALTH = {
  Version: "1.2.3",
  TimeMs: Date.UTC(2026, 10, 20, 12),
  Engine: { Version: "20.10.24", Problem: "" },
  Overlay: "",
  Kernel: { ipForwarding: true },
  Disks: [{ path: "/var/lib/fleet", free: 1e9, total: 100e9 }],
  Mtu: 1500,
  CertificateUntilMs: Date.UTC(2027, 0, 20),
  Trial: false,
  RolledBack: "",
};
const FACTS = {
  ClusterID: "clusterclusterclustercluster".slice(0, 25),
  CreatedAt: "2026-11-20T11:00:00Z",
  Version: "1.2.3",
  NodeID: NODES[1]!.ID,
  AdvertiseAddr: "10.0.0.1:2377",
  Nodes: 3,
  Managers: 2,
  Services: 5,
  Tasks: 5,
  Secrets: 2,
  Configs: 1,
  Networks: 2,
  Autolock: false,
};
const MOVE = {
  Task: "t1",
  Name: "web2.2",
  From: { ID: NODES[1]!.ID, Name: "h1" },
  To: { ID: NODES[2]!.ID, Name: "h2" },
  Why: "h1 has 4 tasks, h2 has none",
};
const POLICY = {
  Rebalance: "on-join",
  MovesPerMinute: 5,
  Privileged: false,
  Devices: true,
  HostAccess: "administrators",
};
const USERS = [
  {
    ID: "user1",
    Name: "ann",
    Role: "administrator",
    Disabled: false,
    HasPassword: true,
    CreatedAt: "2026-11-20T11:00:00Z",
    Tokens: [{
      ID: "usertoken1",
      Name: "ci",
      CreatedAt: "2026-11-20T11:00:00Z",
      ExpiresAt: "2026-11-21T11:00:00Z",
      UsedOn: "2026-11-20",
    }],
    Sessions: [{
      ID: "session1",
      CreatedAt: "2026-11-20T11:30:00Z",
      ExpiresAt: "2026-11-20T23:30:00Z",
      From: "192.0.2.7",
    }],
  },
  {
    ID: "user2",
    Name: "bob",
    Role: "deployer",
    Stacks: ["shop-*", "blog"],
    SignOn: "bob@example.com",
    Disabled: false,
    HasPassword: false,
    CreatedAt: "2026-11-19T11:00:00Z",
    Tokens: [],
    Sessions: [],
  },
];
const SIGN_ON = {
  Name: "Example",
  Issuer: "https://id.example.com",
  ClientID: "fleet",
  Claim: "groups",
  Rules: [{ Value: "ops", Role: "administrator" }, {
    Value: "web",
    Role: "deployer",
    Stacks: ["shop-*"],
  }],
};
const MOVED = {
  ID: "move1",
  From: "node2",
  To: "node1",
  At: "2026-11-20T14:00:00Z",
  PauseMs: 1_340,
  Bytes: 1_073_741_824,
  LastBytes: 2_097_152,
};
const DISK_PARTS: DiskPart[] = [
  { Kind: "data", Node: "h1", Services: ["shop_web"], Bytes: 2 ** 28 },
  { Kind: "kept", Node: "h1", Services: ["shop_web"], Bytes: 2 ** 29 },
  { Kind: "images", Node: "h1", Services: ["shop_web"], Bytes: 2 ** 26 },
  { Kind: "logs", Node: "h1", Services: ["shop_web"], Bytes: 2 ** 20 },
  { Kind: "copies", Node: "h1", Services: ["db"], Bytes: 2 ** 27 },
  ...(["data", "copies", "kept", "images", "logs"] as const)
    .map((Kind) => ({ Kind, Node: "h3", Services: ["db", "shop_web"] })),
];
const VOLUME = {
  Name: "db_data",
  Node: "h2",
  NodeID: "node2",
  Available: true,
  Tasks: ["shop_db.1"],
  Bytes: 1_073_741_824,
  Copies: [{ Node: "h1", At: "2026-11-20T14:00:00Z", Bytes: 1_073_741_824 }],
};
const LOST = { ...VOLUME, Name: "old_data", Node: "h9", Available: false, Tasks: [], Copies: [] };
const KEPT = {
  ID: "db_data@2026-11-19T08:00:00.000Z",
  Name: "db_data",
  Node: "h1",
  NodeID: "n1",
  Bytes: 52_428_800,
  Reason: "moved",
};
const IMAGE = {
  ID: "img1aaaaaaaaaaaaaaaaaaaaa",
  Name: "127.0.0.1:2378/shop/web",
  Digest: `sha256:${"5f".repeat(32)}`,
  Tags: ["2"],
  CreatedAt: "2026-11-20T11:00:00Z",
  Size: 52_428_800,
  Nodes: ["h1", "h2"],
  Services: ["shop_web"],
};
const EVENT = {
  Type: "service",
  Action: "update",
  Actor: { ID: "s21", Attributes: { name: "web2", "updatestate.new": "completed" } },
  time: 1_795_176_000,
  timeNano: 1_795_176_000_123_456_789,
};
const AUDIT = {
  ID: "a1",
  Time: "2026-11-20T11:58:00.000Z",
  Actor: "root (uid 0)",
  Via: "h1",
  Action: "service.update",
  Object: { Type: "service", ID: "s21web2", Name: "web2" },
  From: 20,
  To: 21,
  Result: "ok",
};

const VERSIONS: readonly StackVersion[] = [
  {
    Version: 2,
    Time: "2026-11-20T11:00:00Z",
    Author: "dashboard (operator of ann (uid 1000))",
    Result: "failed",
    WarningCount: 1,
    Previous: false,
  },
  { Version: 1, Time: "2026-11-18T12:00:00Z", Author: "root (uid 0)", Previous: true },
];

const stackDetails = (Name: string, Versions: readonly StackVersion[] = []): StackDetails => ({
  ...{ Name, Versions, Differences: [], Rules: "swarm", Data: [] },
  Services: [],
  Folders: [],
  NodeID: "n1",
  ChecksMeaning: true,
});

/** The answer for a new stack with the service `web`. */
function firstDeployment(stack: string): DeployAnswer {
  const [network, service] = [`${stack}_default`, `${stack}_web`];
  const Lines = [`network ${network}: is created`, `service ${service}: is created`];
  return {
    ...{ Version: 1, Services: [], Warnings: [], Pulls: [] },
    Plan: {
      ...{ Files: [], Mounts: {}, Lines, Changes: Lines },
      Networks: [{ Name: network, Step: "create" }],
      Services: [{ Name: service, Step: "create" }],
    },
  };
}

const ROUTES: Readonly<Record<string, unknown>> = {
  "GET /fleet/audit": [AUDIT],
  "GET /fleet/status": {
    At: "2026-11-20T12:00:00Z",
    HasLeader: true,
    IsSettling: false,
    Machines: [{ Name: "h1", IsManager: true, State: "ready" }],
    Apps: [],
    TakenDown: [],
  },
  "GET /fleet/stats": {
    Nodes: [
      {
        ID: NODES[0]!.ID,
        Name: "h1",
        CpuTotal: 4e9,
        MemoryTotal: 2 ** 33,
        Used: { Cpu: 5e8, Memory: 2 ** 31, Disk: 2 ** 34, DiskTotal: 2 ** 36 },
      },
      { ID: "lost", Name: "h3", CpuTotal: 4e9, MemoryTotal: 2 ** 33, Problem: "it is down" },
    ],
    Services: [
      { ID: "a", Name: "db", App: "db", Nodes: [], Missing: ["h3"] },
      {
        ID: "b",
        Name: "shop_web",
        App: "shop",
        Nodes: [{ Node: "h1", Cpu: 2e8, Memory: 2 ** 27 }],
        Missing: ["h3"],
      },
    ],
  },
  "GET /fleet/disk-use": {
    Parts: DISK_PARTS,
    Nodes: [{ Node: "h1", Sizes: sizesOfParts(DISK_PARTS.filter(({ Node }) => Node === "h1")) }],
    Problems: ["h3: it is down"],
  },
  "GET /fleet/history": [{
    ...{ ID: "h1", Time: "2026-11-20T03:00:00Z", Until: "2026-11-20T03:04:00Z", Count: 3 },
    ...{ Kind: "crashed", Apps: ["shop"], Service: "shop_web", Node: "h2", Failed: true },
    Sentence: "shop_web crashed 3 times on h2: non-zero exit (137): out of memory",
  }],
  "GET /fleet/volumes": { Volumes: [VOLUME, LOST], Kept: [KEPT], Problems: ["h3: no answer"] },
  "GET /fleet/volumes/db_data": { ...VOLUME, LastMove: MOVED },
  "POST /fleet/volumes/db_data/move": { ID: "move1" },
  "POST /fleet/volumes/old_data/move": { ID: "move2" },
  "POST /fleet/volumes/old_data/cancel": {},
  "POST /fleet/volumes/db_data/update": {},
  "POST /fleet/volumes/db_data/use-copy": { At: "2026-11-20T14:00:00Z" },
  "POST /fleet/stacks/shop/checkout": {
    Mark: { Stack: "shop", Version: 3, Variables: {} },
    Time: "2026-11-20T14:00:00Z",
    Author: "ann",
    From: "/srv/shop",
    IsTrusted: true,
    Project: "",
    Items: [{ Path: "compose.yaml", Packed: btoa('[["","file",384,0,0,0]]\n') }],
    Notes: ["./data is the app's data, and stays in /srv/shop/data on its node"],
    Command: "fleet up",
  },
  "POST /fleet/stacks/shop/clone": {
    Name: "shop-test",
    Lines: ["volume shop_db: to be copied to h2"],
    Warnings: [
      "volume shop-test_cache begins empty, because the source has no files of it to copy",
    ],
  },
  "GET /fleet/stacks/shop/clone": { Name: "shop", Of: "store", State: "gone" },
  "GET /fleet/failovers": {
    Leader: { Kind: "one-of-two", Own: "h2", Lost: "h1" },
    Apps: [
      { App: "blog", Kind: "not-lost", Nodes: ["h2"] },
      {
        App: "shop",
        Kind: "from-copies",
        Copies: [{ Names: ["shop_db"], From: "h1", To: "h2", At: "2026-11-20T14:00:00Z" }],
        Warnings: [],
      },
    ],
  },
  "POST /fleet/volumes/db_data/reset": {},
  "DELETE /fleet/volumes/old_data": {},
  "POST /fleet/volumes/prune-listed": { Deleted: [KEPT], Problems: [] },
  "GET /fleet/images": [IMAGE],
  "GET /fleet/images/shop%2Fweb%3A2": IMAGE,
  "DELETE /fleet/images/shop%2Fweb%3A2": {},
  "POST /fleet/images/prune": { Removed: [IMAGE], Freed: 52_428_800, Problems: [] },
  "POST /images/web:2/tag": {},
  "POST /images/127.0.0.1:2378/web/push": { status: "Pushed", id: "5f70bf18a086" },
  "GET /fleet/domains": [
    {
      ...{ Name: "photos.example.com", ServiceID: "s1", Service: "photos", Port: 8000 },
      ...{ Signer: "cluster", Until: "2027-03-01T00:00:00Z" },
      Problem:
        "photos.example.com points to 203.0.113.9, which is not a node of this cluster: no answer",
    },
    {
      ...{ Name: "www.example.com", ServiceID: "s1", Service: "photos", Port: 80 },
      ...{ To: "photos.example.com", Signer: "public", Until: "2027-02-01T00:00:00Z" },
    },
  ],
  "GET /fleet/floating": [{
    Address: "192.168.1.250",
    Holders: [{ ID: "a", Name: "h1" }],
    Standby: [{ ID: "b", Name: "h2" }],
  }],
  "GET /fleet/channels": [{ ID: "n", Name: "ntfy", Kind: "ntfy", State: "works", Waiting: 0 }],
  "POST /fleet/channels": { ID: "n", Name: "ntfy" },
  "POST /fleet/channels/ntfy/test": { ID: "n" },
  "DELETE /fleet/channels/ntfy": {},
  "DELETE /fleet/users/ann/factor": {},
  "POST /fleet/floating": {},
  "DELETE /fleet/floating/192.168.1.250": {},
  "POST /fleet/stacks/shop/standby": { Warnings: [] },
  "GET /fleet/domains/root": "the certificate",
  "GET /fleet/domains/settings": {
    ...{ Email: "ann@example.com", Authority: "cluster", DnsHook: "", Config: "" },
  },
  "POST /fleet/domains/settings": {},
  "POST /fleet/domains/photos.example.com/retry": {},
  "DELETE /fleet/domains/photos.example.com/protection": {},
  "GET /fleet/registries": [
    { Server: "registry.example.com", Username: "ann", CreatedAt: "2026-11-20T11:00:00Z" },
    { Server: "docker.io", Helper: "pass", CreatedAt: "2026-11-20T11:00:00Z" },
  ],
  "POST /fleet/registries": {},
  "DELETE /fleet/registries/registry.example.com": {},
  "GET /fleet/tokens": [{
    ID: "tok1aaaaaaaaaaaaaaaaaaaaa",
    Role: "worker",
    UsesLeft: 1,
    ExpiresAt: "2026-11-20T13:00:00.000Z",
    NodeLabels: { zone: "b" },
    CreatedAt: "2026-11-20T11:00:00.000Z",
  }],
  "POST /fleet/tokens/create": { ID: "tok1aaaaaaaaaaaaaaaaaaaaa", Token: "SWMTKN-1-root-once" },
  "DELETE /fleet/tokens/tok1": {},
  "GET /fleet/policy": POLICY,
  "GET /fleet/users": USERS,
  "POST /fleet/users": { ID: "user3", Password: "k3x9ab-k3x9ab-k3x9ab-k3x9ab" },
  "POST /fleet/users/bob/update": {},
  "POST /fleet/users/ann/password": { Password: "q8w2cd-q8w2cd-q8w2cd-q8w2cd" },
  "DELETE /fleet/users/bob": {},
  "POST /fleet/users/ann/tokens": { ID: "usertoken2", Token: "fleet_shown-once" },
  "DELETE /fleet/users/ann/tokens/ci": {},
  "DELETE /fleet/users/ann/sessions": {},
  "GET /fleet/sign-on": SIGN_ON,
  "POST /fleet/sign-on": {},
  "DELETE /fleet/sign-on": {},
  "POST /fleet/policy": {},
  "GET /fleet/wireguard": { Settings: { Port: 4788, Carries: true } },
  "POST /fleet/wireguard": {},
  "POST /fleet/networks/net1/renumber": { Subnet: "10.9.0.0/20", Running: {}, Warnings: [] },
  "POST /fleet/networks/proxy/share": {
    Subnet: "172.18.0.0/16",
    Nodes: ["h1"],
    Services: ["news_web"],
    Containers: ["nginx"],
    Warnings: [],
  },
  "GET /fleet/networks/proxy/share": { Awaited: [] },
  "POST /fleet/network-keys/rotate": {},
  "POST /fleet/ui": {},
  "DELETE /fleet/ui": {},
  "GET /fleet/ui": {
    Enabled: true,
    Managers: [{ Name: "h1", URL: "https://10.0.0.1:2380", Fingerprint: "AB:CD" }],
  },
  "POST /fleet/ui/links": { URL: "http://127.0.0.1:2380/#link=once", SecondsLeft: 300 },
  "POST /fleet/backup/inspect": FACTS,
  "POST /fleet/backup/restore": FACTS,
  "GET /fleet/stacks/shop": stackDetails("shop", VERSIONS),
  "GET /fleet/stacks/shop/versions": VERSIONS,
  "GET /fleet/stacks/shop/versions/1": { File: "services: { web: { image: nginx:1.26 } }\n" },
  "GET /fleet/stacks/shop/versions/latest": { File: "services: { web: { image: nginx:1.27 } }\n" },
  "POST /fleet/stacks/shop/deploy": {
    Version: 3,
    Services: [],
    Warnings: [],
    Plan: { Lines: ["service shop_web: updated, replaces 2 tasks"] },
  },
  "POST /fleet/stacks/shop/jobs/cancel": [{
    Outcome: "cancelled",
    Sentence: "Cancelled the backup of shop: the data stays as it is",
  }],
  "POST /fleet/outdated/check": {},
  "GET /fleet/updates": [{
    ...{ Stack: "shop", Settings: { Schedule: "0 4 * * 0", Exclude: ["shop_media"] } },
    Last: {
      ...{ ID: "u1", At: "2026-11-15T04:01:00Z", Outcome: "undone", HadData: true },
      Uncovered: [],
      Failure: {
        Reason: "shop_web answers with status 500 at port 80",
        Log: "no table notes\n\tat Db.open",
      },
    },
  }],
  "POST /fleet/stacks/shop/update/settings": {},
  "POST /fleet/stacks/shop/update": { Lines: [], Warnings: ["shop_db: for 17.2 (major), …"] },
  "POST /fleet/stacks/shop/update/undo": { Lines: ["This gives up …"], Warnings: [] },
  "GET /fleet/outdated": [{
    ...{ ID: "s", Service: "shop_db", Stack: "shop", Image: "postgres:16.4" },
    CheckedAt: "2026-11-20T09:00:00Z",
    Updates: [{
      ...{ Kind: "tag", Image: "postgres:17.2", Step: "major", SeenAt: "2026-11-18T09:00:00Z" },
      Change: { Line: 7, Value: "postgres:17.2" },
    }],
  }],
  "GET /fleet/stacks/new": stackDetails("new"),
  "POST /fleet/stacks/new/deploy": firstDeployment("new"),
  "GET /fleet/stacks/none": stackDetails("none"),
  "POST /fleet/stacks/none/deploy": firstDeployment("none"),
  "POST /fleet/stacks/none/down": { Kept: [], Removals: [] },
  "GET /fleet/problems": { Problems: [], Fine: [] },
  "GET /fleet/doctor/firewalls": { Problems: [], Unchecked: [] },
  "GET /fleet/rebalance": [],
  "GET /fleet/rebalance/plan": [MOVE],
  "POST /fleet/rebalance": { ID: "r1", Plan: [MOVE], MovesPerMinute: 5 },
  "GET /fleet/info": {
    Tolerance: "2 managers, 1 reachable: no changes until one more is there",
    Managers: 2,
    Voters: 2,
    ManagersReachable: 1,
  },
};

const SHOP = SERVICES.slice(0, 1).map((service) => ({
  ...service,
  Spec: { ...service.Spec, Name: "shop_web", Labels: { [STACK]: "shop" } },
}));

function stateOf(stack: string): ProjectState<unknown, unknown> {
  const isEmpty = stack === "none" || stack === "new";
  return { Services: isEmpty ? [] : SHOP, Tasks: isEmpty ? [] : TASKS, NodeNames: {} };
}

function targetOf(stack: string): DeployTarget {
  const details = stackDetails(stack, stack === "shop" ? VERSIONS : []);
  return { ...details, MayHaveComposeContainers: false, StoredPaths: [] };
}

/** Whether a request asks for the objects of a stack. */
const asksForStack = (query: Readonly<Record<string, string>>) =>
  (query["filters"] ?? "").includes(STACK);

export const answerMore: Answer = (request) => {
  const { method, path, query } = request;
  const known = ROUTES[`${method} ${path}`];
  if (known !== undefined) return known;
  if (/^\/fleet\/\w+\/nope\b/.test(path)) return refusal(404, "nope not found");
  // The command then probes the nodes itself, as for a person who is no administrator.
  if (path === "/fleet/checkup") return refusal(403, "ask an administrator");
  if (path === "/events") return new Response(`${JSON.stringify(EVENT)}\n`);
  if (path === "/fleet/backup") return new Response(new Uint8Array(2_345));
  if (/^\/fleet\/(self|nodes\/[^/]+)\//.test(path)) return ofNode(path, query);
  if (/^\/services\/[^/]+\/logs$/.test(path)) {
    return new Response(log(query["timestamps"] !== undefined));
  }
  const [, stack, part] = /^\/fleet\/stacks\/(\w+)\/(state|target)$/.exec(path) ?? [];
  if (part === "state") return stateOf(stack!);
  if (part === "target") return targetOf(stack!);
  if (asksForStack(query)) {
    if (path === "/services") return /=(none|new)"/.test(query["filters"]!) ? [] : SHOP;
    if (path === "/tasks") return TASKS.slice(0, 1);
    if (path === "/networks" || path === "/secrets" || path === "/configs") return [];
  }
  if (path === "/networks/create") return { Id: "newnetwork", Warning: "" };
  if (path === "/networks") return NETWORKS;
  if (/^\/fleet\/(secrets|configs)\/[^/]+\/rotate$/.test(path)) {
    return { ID: "version2", Services: ["web2"] };
  }
  return answerFixture(request);
};

function ofNode(path: string, query: Readonly<Record<string, string>>): unknown {
  const what = path.split("/").at(-1);
  if (what === "health") return HEALTH;
  if (what === "wireguard") {
    const route = { Path: "direct", Endpoint: "203.0.113.5:4788", HandshakeAgoMs: 12_000 };
    return {
      Driver: "kernel",
      Mtu: 1420,
      Routes: NODES.map(({ ID }) => ({ NodeID: ID, ...route })),
    };
  }
  if (what === "about") return { Version: "1.2.2", Trial: false, RolledBack: "" };
  if (what === "upgrade") return { From: "1.2.2", To: query["check"] ? "1.2.3" : "1.2.2" };
  return refusal(503, "no session");
}

/** One log line on stdout and one on stderr, in Docker's multiplexed stream format. */
function log(timestamps: boolean): Uint8Array<ArrayBuffer> {
  const details = `com.docker.swarm.node.id=${NODES[1]!.ID},` +
    `com.docker.swarm.service.id=${SERVICES[1]!.ID},com.docker.swarm.task.id=${TASKS[1]!.ID}`;
  const frames = [[1, "hello"], [2, "no such page"]].map(([stream, text]) => {
    const payload = new TextEncoder().encode(`${timestamps ? `${LOGS} ` : ""}${details} ${text}\n`);
    const frame = new Uint8Array(8 + payload.length);
    frame[0] = Number(stream);
    new DataView(frame.buffer).setUint32(4, payload.length);
    frame.set(payload, 8);
    return frame;
  });
  return Uint8Array.from(frames.flatMap((frame) => [...frame]));
}
