/**
 * Rotates the root CA while a service runs. Checks that no task restarts, that no node loses its
 * session, and that a new leader continues the rotation.
 */
import assert from "node:assert/strict";
import { inspect, issue } from "@/src/adapters/crypto/certificates.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import * as attack from "../support/attacker.ts";
import { makeRoot, openssl, startCfssl } from "../support/cfssl.ts";
import { writeWithoutPause } from "../support/steady_writes.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

const HOSTS = ["h1", "h2", "h3"];
const DAY_MS = 24 * 3_600_000;
/** Timeout for a rotation to reach all nodes. It is generous, because the machine may be busy. */
const ROTATION_MS = 180_000;

interface Swarm {
  readonly RootRotationInProgress: boolean;
  readonly TLSInfo: {
    readonly TrustRoot: string;
    readonly CertIssuerSubject: string;
    readonly CertIssuerPublicKey: string;
  };
  readonly JoinTokens: { readonly Worker: string; readonly Manager: string };
}

const swarm = (lab: FleetLab) => lab.get<Swarm>("h1", "/swarm");

/** Number of sessions with the managers that a host's agent has opened so far. */
async function sessions(lab: FleetLab, host: string): Promise<number> {
  const log = await lab.host(host).log("agent");
  return [...log.matchAll(/(?<!no )session with the managers/g)].length;
}

async function tlsStates(lab: FleetLab): Promise<string> {
  const { stdout } = await lab.try("h1", "node", "ls", "--format", "{{.TLSStatus}}");
  return stdout.trim();
}

/**
 * The output of openssl when it checks a host's certificate against the root on the host's disk.
 */
async function verified(lab: FleetLab, host: string): Promise<string> {
  const { dataDir } = lab.host(host).layout;
  const { stdout, stderr } = await capture(
    ["openssl", "verify", "-x509_strict", "-CAfile", `${dataDir}/ca.crt`, `${dataDir}/node.crt`],
  );
  return stdout + stderr;
}

Deno.test("the root CA is changed under a running service", async (t) => {
  const folder = await Deno.makeTempDir({ prefix: "root_rotation_" });
  try {
    await withFleetLab("rootca", HOSTS.length, (lab) => rotations(t, lab, folder));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

async function rotations(t: Deno.TestContext, lab: FleetLab, folder: string): Promise<void> {
  await lab.form({ managers: 2 });
  await lab.fleet(
    "h1",
    ...["service", "create", "-d", "-q", "--no-resolve-image", "--replicas", "3"],
    ...["--name", "web", "busybox", "sleep", "100000"],
  );
  await lab.converged("web", 3);
  const containers = (await lab.containers("web")).map(({ id }) => id).sort();
  const nothingRestarted = async () =>
    assert.deepEqual((await lab.containers("web")).map(({ id }) => id).sort(), containers);
  const first = await swarm(lab);

  await t.step("every node reports the root of its certificate", async () => {
    await until("all ready", async () => await tlsStates(lab) === "Ready\nReady\nReady");
    assert.equal(await lab.fleet("h1", "ca"), first.TLSInfo.TrustRoot);
    assert.equal(await lab.docker("h1", "swarm", "ca"), first.TLSInfo.TrustRoot);
    for (const host of HOSTS) assert.match(await verified(lab, host), /: OK/);
  });

  await t.step("the stock client changes the root and shows the progress", async () => {
    const before = await Promise.all(HOSTS.map((host) => sessions(lab, host)));
    const writes = writeWithoutPause(lab, ["h1", "h2"]);
    // Docker's client only shows progress on a terminal; `script` provides one.
    const { code, stdout } = await capture([
      "script",
      "-qec",
      "docker swarm ca --rotate",
      "/dev/null",
    ], {
      env: { ...lab.host("h1").env(), TERM: "xterm" },
      timeoutMs: ROTATION_MS,
    });
    assert.equal(code, 0, stdout);
    const written = await writes.stop();
    assert.deepEqual(written.failures, []);
    assert(written.count > 10, `only ${written.count} writes`);
    assert.match(stdout, /desired root digest: sha256:[0-9a-f]{64}/);
    assert.match(stdout, /rotated TLS certificates:.*3\/3 nodes/);
    assert.match(stdout, /rotated CA certificates:.*3\/3 nodes/);
    const now = await swarm(lab);
    assert(stdout.replaceAll("\r", "").includes(now.TLSInfo.TrustRoot));
    assert.notEqual(now.TLSInfo.TrustRoot, first.TLSInfo.TrustRoot);
    await until("all ready", async () => await tlsStates(lab) === "Ready\nReady\nReady");
    for (const host of HOSTS) {
      assert.match(await verified(lab, host), /: OK/);
      const { dataDir } = lab.host(host).layout;
      assert.equal(await Deno.readTextFile(`${dataDir}/ca.crt`), now.TLSInfo.TrustRoot);
    }
    // The new join tokens contain the new root's digest, and new secrets.
    const parts = (token: string) => token.split("-").slice(2);
    for (const role of ["Worker", "Manager"] as const) {
      const [old, fresh] = [parts(first.JoinTokens[role]), parts(now.JoinTokens[role])];
      assert.notEqual(old[0], fresh[0]);
      assert.notEqual(old[1], fresh[1]);
    }
    assert.deepEqual(await Promise.all(HOSTS.map((host) => sessions(lab, host))), before);
    await nothingRestarted();
  });

  await t.step(
    "a rotation survives a change of leader, and can be replaced",
    async () => {
      // The rotation cannot finish while h3's agent is suspended with SIGSTOP. Use a long heartbeat
      // period, so that h3's tasks are not rescheduled meanwhile.
      await lab.fleet("h1", "update", "--dispatcher-heartbeat", "1m");
      lab.host("h3").signal("agent", "SIGSTOP");
      try {
        await lab.fleet("h1", "ca", "--rotate", "--detach");
        await until(
          "the managers have followed",
          async () =>
            (await tlsStates(lab)).split("\n").filter((state) => state === "Ready").length === 2,
        );
        assert.match(await lab.fleet("h1", "info"), /Root Rotation In Progress:\s+true/);
        const list = ["node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}"];
        const leader = /^(\S+) Leader$/m.exec(await lab.fleet("h1", ...list))![1]!;
        await lab.host(leader).stop("agent");
        await lab.host(leader).startAgent();
        await until("another leader", async () => (await lab.try("h1", "node", "ls")).code === 0);
        assert.equal((await swarm(lab)).RootRotationInProgress, true);
        await makeRoot(folder, "own");
        const files = ["--ca-cert", `${folder}/own.pem`, "--ca-key", `${folder}/own.key`];
        await lab.fleet("h1", "ca", "--rotate", "--detach", ...files);
      } finally {
        lab.host("h3").signal("agent", "SIGCONT");
      }
      await until(
        "the end of the rotation",
        async () => !(await swarm(lab)).RootRotationInProgress,
        ROTATION_MS,
      );
      assert.equal(await lab.fleet("h1", "ca"), await Deno.readTextFile(`${folder}/own.pem`));
      await until("all ready", async () => await tlsStates(lab) === "Ready\nReady\nReady");
      for (const host of HOSTS) assert.match(await verified(lab, host), /: OK/);
      await nothingRestarted();
    },
  );

  let expired: Awaited<ReturnType<typeof attack.stolen>> | undefined;
  await t.step(
    "nodes with expired certificates come back, even all at once",
    async () => {
      for (const host of HOSTS) await lab.host(host).stop("agent");
      for (const host of HOSTS) await expire(lab, host, folder);
      expired = await attack.stolen(lab.host("h3"));
      for (const host of HOSTS) await lab.host(host).startAgent();
      await until(
        "all are ready",
        async () =>
          (await lab.try("h1", "node", "ls", "--format", "{{.Status}} {{.CertDaysLeft}}"))
            .stdout ===
            "Ready 89\n".repeat(3),
        ROTATION_MS,
      );
      // `node ls` may still describe earlier certificates, so also check the one on each disk.
      for (const host of HOSTS) {
        await until(
          `a certificate of ${host} that is valid`,
          async () => /: OK/.test(await verified(lab, host)),
          ROTATION_MS,
        );
      }
      assert.match(await lab.fleet("h3", "info"), /Certificate:\s+89 days left/);
      await nothingRestarted();
    },
  );

  await t.step("an expired certificate with its right key: refused in the handshake", async () => {
    // h3's current certificate is accepted. Its expired certificate is refused, although the same
    // root has signed both.
    (await attack.dial(lab.host("h1"), await attack.stolen(lab.host("h3")))).close();
    await assert.rejects(attack.dial(lab.host("h1"), expired!), /not by this machine's clock/);
  });

  await t.step("an external CA takes over, and the cluster replaces it again", async () => {
    await makeRoot(folder, "external");
    const [own, external] = await Promise.all(
      ["own", "external"].map((name) => Deno.readTextFile(`${folder}/${name}.pem`)),
    );
    const url = await startCfssl(lab.host("h1"), folder, "external", own! + external!);
    const cacert = `${folder}/external.pem`;
    const nobody = `protocol=cfssl,url=https://${lab.host("h1").address}:1234/,cacert=${cacert}`;
    const rotate = ["ca", "--rotate", "-q", "--ca-cert", cacert];
    assert.match(
      (await lab.try("h1", ...rotate, "--external-ca", nobody)).stderr,
      /the external CA at .*:1234\/ cannot be reached/,
    );
    const spec = `protocol=cfssl,url=${url},cacert=${cacert}`;
    assert.equal(await lab.fleet("h1", ...rotate, "--external-ca", spec), external);
    for (const host of HOSTS) {
      assert.match(await verified(lab, host), /: OK/);
      const { dataDir } = lab.host(host).layout;
      const { issuerDerBase64 } = inspect(await Deno.readTextFile(`${dataDir}/node.crt`));
      assert.match(atob(issuerDerBase64), /external$/);
    }
    const log = await Deno.readTextFile(`${folder}/external.log`);
    assert(log.split("signed certificate").length > HOSTS.length, log);
    // The current root must cross-sign the new root. Only cfssl has the current root's key, so this
    // rotation needs cfssl, too.
    await lab.fleet("h1", "ca", "--rotate", "-q");
    assert.equal((await swarm(lab)).RootRotationInProgress, false);
    assert.notEqual(await lab.fleet("h1", "ca"), external);
    await until("all ready", async () => await tlsStates(lab) === "Ready\nReady\nReady");
    for (const host of HOSTS) assert.match(await verified(lab, host), /: OK/);
    await nothingRestarted();
  });

  await t.step("a join token from before the rotation is refused", async () => {
    await lab.fleet("h3", "leave");
    const join = (token: string) =>
      lab.try("h3", "join", "--token", token, `${lab.host("h1").address}:2377`);
    assert.match((await join(first.JoinTokens.Worker)).stderr, /does not match fingerprint/);
    assert.equal((await join((await swarm(lab)).JoinTokens.Worker)).code, 0);
  });

  await t.step("init changes to an external CA, if that CA answers", async () => {
    await lab.fleet("h3", "leave");
    await makeRoot(folder, "open");
    const CACert = await Deno.readTextFile(`${folder}/open.pem`);
    const init = (URL: string) =>
      lab.post("h3", "/swarm/init", {
        AdvertiseAddr: lab.host("h3").address,
        Spec: { CAConfig: { SigningCACert: CACert, ExternalCAs: [{ URL, CACert }] } },
      });
    await assert.rejects(init(`https://${lab.host("h1").address}:1234/`), /cannot be reached/);
    // This server asks for no client certificate, because it cannot know a new cluster's root.
    await init(await startCfssl(lab.host("h2"), folder, "open"));
    await until("the root is the CA's", async () => await lab.fleet("h3", "ca") === CACert);
  });
}

/**
 * Replaces a stopped node's certificate with one that has the same key but expired ten days ago.
 */
async function expire(lab: FleetLab, host: string, folder: string): Promise<void> {
  const { dataDir } = lab.host(host).layout;
  const [certFile, keyFile] = [`${dataDir}/node.crt`, `${dataDir}/node.key`];
  const { nodeId, role, clusterId } = inspect(await Deno.readTextFile(certFile));
  const csrFile = `${folder}/${host}.csr`;
  await openssl("req", "-new", "-key", keyFile, "-subj", "/", "-out", csrFile);
  const { certPem } = issue({
    caCertPem: await Deno.readTextFile(`${folder}/own.pem`),
    caKeyPem: await Deno.readTextFile(`${folder}/own.key`),
    csrPem: await Deno.readTextFile(csrFile),
    nodeId,
    role,
    clusterId,
    nowMs: Date.now() - 100 * DAY_MS,
    validityMs: 90 * DAY_MS,
  });
  await Deno.writeTextFile(certFile, certPem);
}
