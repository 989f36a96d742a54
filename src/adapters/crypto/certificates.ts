/** The functions of this folder that `src/wiring` passes to the node's roles. */
export { createCaCsr, createKeyAndCsr, requestKeyId } from "./certificate_request.ts";
export { belongTogether, signedText, signText } from "./key_proof.ts";
export { checkChain as checkHostChain } from "./domain_certificate.ts";
export { equalTexts } from "./constant_time.ts";
export { inspect, issue, verifyCertificate } from "./node_certificate.ts";
export { caDigest, checkCrossSigned, checkRootCa, createRootCa, crossSign } from "./root_ca.ts";
export { rootNames } from "./root_ca.ts";
