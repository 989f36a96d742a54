import assert from "node:assert/strict";
import { silentLogger } from "@/src/base/log.ts";
import type { RecordKeys } from "@/src/adapters/crypto/record_keys.ts";
import { NodeCertificates } from "./node_certificates.ts";

const dataKeys = { seal: (bytes: Uint8Array) => bytes, open: (bytes: Uint8Array) => bytes };

Deno.test("a node keeps its key, and trusts a certificate only for its sender's own name", async () => {
  const dataDir = await Deno.makeTempDir();
  const of = (nodeId: string, folder = `${dataDir}/missing`): NodeCertificates =>
    new NodeCertificates({
      nodeId,
      dataDir: folder,
      dataKeys: dataKeys as unknown as RecordKeys,
      logger: silentLogger,
    });
  try {
    const own = of("a", dataDir);
    assert.equal(of("a", dataDir).certificate, own.certificate);
    const honest = of("b").certificate;
    const { trusted } = own.keysFor([
      { nodeId: "b", certificate: honest },
      { nodeId: "c", certificate: of("b").certificate },
      { nodeId: "d", certificate: "no certificate" },
      { nodeId: "e" },
    ]);
    const found = trusted.split(/-----[^-]+-----/).map((part) => part.replace(/\s/g, ""));
    assert.deepEqual(found.filter(Boolean), [own.certificate, honest]);
  } finally {
    await Deno.remove(dataDir, { recursive: true });
  }
});
