import assert from "node:assert/strict";
import {
  forgetIdentity,
  type Identity,
  loadIdentity,
  saveCredentials,
  saveIdentity,
} from "./identity.ts";
import type { StateFiles } from "./ports.ts";

/**
 * Creates an in-memory disk that can simulate a power failure. `state.writes` is the number of
 * writes and removals that succeed before the failure.
 */
function disk() {
  const texts = new Map<string, string>();
  const state = { writes: Infinity };
  const spend = () => {
    if (state.writes-- <= 0) throw new Error("no power");
  };
  const files: StateFiles = {
    read: (name) => texts.get(name),
    write: (name, text) => {
      spend();
      texts.set(name, text);
    },
    remove: (name) => {
      spend();
      texts.delete(name);
    },
  };
  return { files, texts, state };
}

const trust = {
  belongTogether: (cert: string, key: string) => cert.slice(5) === key.slice(4),
};
const credentials = (n: number) => ({ caPem: `ca-${n}`, certPem: `cert-${n}`, keyPem: `key-${n}` });
const identity: Identity = {
  nodeId: "n1",
  clusterId: "c1",
  role: "worker",
  listenAddr: "0.0.0.0:2377",
  advertiseAddr: "10.0.0.1:2377",
  dataPathAddr: "10.0.0.1",
  managers: [],
};

Deno.test("after a power failure at any point, key and certificate match", () => {
  for (let writes = 0; writes <= 5; writes++) {
    const { files, texts, state } = disk();
    saveIdentity(files, identity);
    saveCredentials(files, credentials(1));
    state.writes = writes;
    try {
      saveCredentials(files, credentials(2));
    } catch {
      // The simulated power failure.
    }
    state.writes = Infinity;
    const { certPem, keyPem } = loadIdentity(files, trust)!.credentials;
    assert(trust.belongTogether(certPem, keyPem), `after ${writes}: ${certPem}, ${keyPem}`);
    assert.equal(texts.get("node.crt"), certPem);
    assert(!texts.has("node.crt.next"), `left behind after ${writes}`);
    if (writes === 0) assert.equal(certPem, "cert-1");
    if (writes === 5) assert.equal(certPem, "cert-2");
  }
});

Deno.test("a change of the trust root alone does not touch key and certificate", () => {
  const { files, state } = disk();
  saveIdentity(files, identity);
  saveCredentials(files, credentials(1));
  // Allow two disk operations, which is enough for one write and one removal.
  state.writes = 2;
  saveCredentials(files, { ...credentials(1), caPem: "ca-2" });
  assert.equal(loadIdentity(files, trust)!.credentials.caPem, "ca-2");
});

Deno.test("nothing is left of an identity that was removed", () => {
  const { files, texts } = disk();
  saveIdentity(files, identity);
  saveCredentials(files, credentials(1));
  forgetIdentity(files);
  assert.equal(texts.size, 0);
  assert.equal(loadIdentity(files, trust), undefined);
});
