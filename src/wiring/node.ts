import { setImmediate } from "node:timers";
import { exists } from "../adapters/host/maybe_file.ts";
import type { Logger } from "../base/log.ts";
import { issuerOf } from "../core/pki/roots.ts";
import { probe, signExternally } from "../adapters/cfssl/external_ca.ts";
import * as certificates from "../adapters/crypto/certificates.ts";
import { checkEngine } from "../adapters/docker/executor.ts";
import { DataKeys } from "../adapters/host/data_keys.ts";
import { machineAnswers } from "../adapters/host/machine_answers.ts";
import { realClock, realRandom } from "../adapters/host/real_clock.ts";
import { connectAnonymously, rpcDialer } from "../adapters/rpc/client.ts";
import { RaftEndpoint } from "../adapters/rpc/raft_transport.ts";
import { Routes } from "../adapters/rpc/routes.ts";
import { listenRpc } from "../adapters/rpc/server.ts";
import { RaftLogStore } from "../adapters/sqlite/raft_log_store.ts";
import { WorkerTaskStore } from "../adapters/sqlite/worker_task_store.ts";
import { startClusterWork } from "../roles/manager/cluster_work.ts";
import { FleetNode } from "../roles/node/fleet_node.ts";
import type { NodeNetwork, Trust } from "../roles/node/ports.ts";
import { type NodeParts, raftPath, workerPath } from "./node_parts.ts";
import { startAgent } from "./node_agent.ts";
import { FEATURES } from "./features.ts";
import { datagrams } from "../adapters/host/datagrams.ts";
import { realInterfaces } from "../adapters/host/real_interfaces.ts";
import { wireguard } from "../adapters/wireguard/device.ts";
import { uptimeMs } from "../adapters/host/uptime.ts";
import { createPrivateKey } from "node:crypto";
import { parseDataKey } from "../adapters/crypto/data_key.ts";
import { parseCertificates } from "../adapters/crypto/x509.ts";
import { DATA_KEY, stateFiles } from "../adapters/host/data_directory.ts";
import { SealableFiles, SEALED_FILE, sealedBody } from "../adapters/host/sealable_files.ts";
import { type Parsers, sparedFiles } from "../adapters/host/spared_files.ts";
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import { CREDENTIAL_FILES, IDENTITY, parseIdentity } from "../roles/node/identity.ts";

/** Time limit for the managers to confirm their leader. The asking node's session then ends. */
const CONFIRM_LEAD_MS = 10_000;

/** Connects this machine's node to its adapters. */
export function createNode(parts: NodeParts, onFatal: (error: unknown) => void): FleetNode {
  const { options, build, engine, answers, features, logger, local } = parts;
  const files = nodeFiles(options, logger);
  const raft = new RaftEndpoint({ clock: realClock, random: realRandom, logger });
  const logPath = raftPath(options.dataDir);
  const databases = new DataKeys({
    files,
    paths: [logPath, workerPath(options.dataDir)],
    exists,
    logger,
  });
  return new FleetNode({
    build,
    files,
    lock: files,
    rotateDataKey: () => databases.rotate(),
    trust,
    externalCa: (credentials) => ({
      sign: (cas, trustPem, request) => signExternally(cas, trustPem, credentials(), request),
      probe: (ca, trustPem) => probe(ca, trustPem, credentials()),
    }),
    answers,
    archive: {
      async seal(content, passphrase, { keepsKey } = {}) {
        const { repositoryKeyring, sealBackup } = await import("../adapters/crypto/backup_file.ts");
        return await sealBackup(content, passphrase, keepsKey ? repositoryKeyring : undefined);
      },
      open: async (...args) =>
        (await import("../adapters/crypto/backup_file.ts")).openBackup(...args),
    },
    wireguard,
    network: nodeNetwork(logger),
    interfaces: realInterfaces,
    datagrams,
    clock: realClock,
    uptimeMs,
    random: realRandom,
    logger,
    meter: local.figures.meter,
    tracer: local.tracer,
    onManager: (manager) => {
      local.figures.manager = manager;
    },
    // Use `setImmediate`, because even a 0 ms timer takes 1 ms, and every read is deferred.
    defer: (fn) => void setImmediate(fn),
    tickMs: options.raftTickMs,
    listenAddr: options.listenAddr,
    openLog: (fresh) => {
      const keys = databases.keys();
      return databases.opened(
        logPath,
        fresh ? RaftLogStore.create(logPath, keys) : RaftLogStore.open(logPath, keys),
      );
    },
    wipeLog: () => {
      RaftLogStore.remove(logPath);
      databases.forgetUnreadable(WorkerTaskStore.remove);
    },
    openTransport: (given) => raft.open(given),
    registerTransport: (table) => raft.register(table),
    startLeaderWork: (manager, group) =>
      startClusterWork(group, {
        store: manager.store,
        writer: manager.writer,
        clock: manager.clock,
        steadyMs: () => manager.clock.steadyMs,
        random: realRandom,
        logger,
        meter: local.figures.meter,
        tracer: local.tracer,
        machineAnswers,
        followsOutage: manager.followsOutage,
        confirmLead: () => manager.runner.readBarrier(CONFIRM_LEAD_MS),
        managers: () => manager.members().map(({ nodeId, addr }) => ({ nodeId, addr })),
        hash: trust.caDigest,
        caDigest: trust.caDigest,
        caIssuer: (caPem) => issuerOf(certificates.rootNames(caPem)),
      }, {
        nodeId: manager.nodeId,
        perform: (method, args) => manager.control.performHere(method, args),
        lead: features().lead,
      }),
    registerFeatures: (table, manager) => features().managerCalls(table, manager),
    findPerson: async (proof) => await features().ports.findPerson?.(proof),
    registryLogin: async (image, signal) => await features().ports.registryLogin?.(image, signal),
    startAgent: (host) => startAgent(host, parts, databases),
    checkEngine: () => checkEngine(engine),
    onFatal,
    features: FEATURES,
  });
}

const trust: Trust = {
  ...certificates,
  verify: certificates.verifyCertificate,
  equal: certificates.equalTexts,
};

function nodeNetwork(logger: Logger): NodeNetwork {
  return {
    listen: async ({ address, credentials, clusterId, register, refuse }) => {
      const routes = new Routes();
      register(routes);
      return await listenRpc({
        address,
        credentials,
        clusterId,
        routes,
        refuse,
        clock: realClock,
        logger,
      });
    },
    dialer: (credentials, clusterId, refuse) =>
      rpcDialer({ credentials, clusterId, refuse, clock: realClock }),
    dialAnonymously: (address, caPem) => connectAnonymously(address, { clock: realClock, caPem }),
  };
}

/** Without any of these files, the node loses its membership, and an only manager its cluster. */
const VITAL: Parsers = {
  [IDENTITY]: parseIdentity,
  [CREDENTIAL_FILES.caPem]: parseCertificates,
  [CREDENTIAL_FILES.certPem]: parseCertificates,
  [CREDENTIAL_FILES.keyPem]: createPrivateKey,
  [DATA_KEY]: (text) => text.trim().split("\n").map((line) => parseDataKey(line)),
  [SEALED_FILE]: sealedBody,
};

/** The small files of the data directory: with spare copies, and sealed under autolock. */
export function nodeFiles(options: AgentOptions, logger: Logger): SealableFiles {
  const folder = options.dataDir;
  const files = sparedFiles(stateFiles(folder, options), { folder, parsers: VITAL, logger });
  return new SealableFiles(files);
}
