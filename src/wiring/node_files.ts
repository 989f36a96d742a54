import { createPrivateKey } from "node:crypto";
import { parseDataKey } from "../adapters/crypto/data_key.ts";
import { parseCertificates } from "../adapters/crypto/x509.ts";
import { DATA_KEY, stateFiles } from "../adapters/host/data_directory.ts";
import { SealableFiles, SEALED_FILE, sealedBody } from "../adapters/host/sealable_files.ts";
import { type Parsers, sparedFiles } from "../adapters/host/spared_files.ts";
import type { Logger } from "../base/log.ts";
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import { CREDENTIAL_FILES, IDENTITY, parseIdentity } from "../roles/node/identity.ts";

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
