import assert from "node:assert/strict";
import { deletions, parseFlows } from "./conntrack.ts";

const gap = (port: number): string =>
  `udp      17 29 src=10.88.0.254 dst=10.88.0.1 sport=5 dport=${port} [UNREPLIED] src=10.88.0.1 dst=10.88.0.254 sport=${port} dport=5 mark=0 use=1\n`;

Deno.test("conntrack's entries are read with their translation", () => {
  const text =
    "tcp 6 103 SYN_SENT src=10.88.0.254 dst=10.88.0.1 sport=46380 dport=8080 packets=1 bytes=60 [UNREPLIED] src=10.0.0.4 dst=10.0.0.2 sport=80 dport=46380 mark=0 use=1\n";
  assert.deepEqual(parseFlows(text, new Set(["10.88.0.1"])), [{
    protocol: "tcp",
    client: "10.88.0.254",
    asked: "10.88.0.1",
    port: 8080,
    real: "10.0.0.4",
    realPort: 80,
    seenAs: "10.0.0.2",
    isLocal: true,
  }]);
});

Deno.test("flows are deleted by port, and those of many ports in one run", () => {
  const runs = (ports: readonly number[]): string[] =>
    deletions(parseFlows(ports.map(gap).join(""), new Set())).map((args) => args.join(" "));
  const all = "-D -p udp -d 10.88.0.1 -r 10.88.0.1";
  assert.deepEqual(runs([514, 514]), [`${all} --dport 514`]);
  assert.deepEqual(runs(Array.from({ length: 5_000 }, (_, i) => 10_000 + i)), [all]);
});
