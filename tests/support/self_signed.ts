/** Certificates as people make them for a server in their own network. */
import { execFileSync } from "node:child_process";

/** Runs plain `openssl req -x509`, which marks the certificate as an authority's. */
export function selfSigned(folder: string, file: string, name: string, ...more: string[]) {
  const [certFile, keyFile] = [`${folder}/${file}.crt`, `${folder}/${file}.key`];
  execFileSync("openssl", [
    ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"],
    ...["-keyout", keyFile, "-out", certFile, "-subj", `/CN=${name}`, ...more],
  ], { stdio: "ignore" });
  const [cert, key] = [Deno.readTextFileSync(certFile), Deno.readTextFileSync(keyFile)];
  return { cert, key, certFile, keyFile };
}
