// SPDX-License-Identifier: Apache-2.0
/** Copies of the folders in test/released, with the keys that the repository must not contain. */
import { createECDH, createPrivateKey, hash } from "node:crypto";
import {
  cpSync,
  existsSync,
  globSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, extname, join } from "node:path";
import { brotliDecompressSync, gunzipSync } from "node:zlib";

export const SAMPLES = join(import.meta.dirname, "../../released");

/** The samples were made with keys, secrets and tokens that follow from these texts. */
export const deriveSecret = (name: string): Buffer =>
  hash("sha256", `azimuth stored state test ${name}`, "buffer");

/** `sample`: a path in test/released, such as `d6b5e6c1/single`. */
export function copySample(sample: string, folder: string): void {
  cpSync(join(SAMPLES, sample), folder, { recursive: true });
  renameSync(join(folder, "stored"), join(folder, "state"));

  for (const file of globSync(join(folder, "state/*.{gz,br}"))) {
    const unpack = extname(file) === ".gz" ? gunzipSync : brotliDecompressSync;
    writeFileSync(file.slice(0, -3), unpack(readFileSync(file)));
    rmSync(file);
  }
  completeSample(folder);
}

/** Adds the keys, and renews what has a lifetime. A restored backup needs this too. */
export function completeSample(folder: string): void {
  writeKeys(folder);

  // Latencies last a day.
  const now = `"at": "${new Date().toISOString()}"`;
  for (const file of globSync(join(folder, "state/latencies.json"))) {
    writeFileSync(file, readFileSync(file, "utf8").replaceAll(/"at": ?"[^"]*"/g, now));
  }
}

function writeKeys(folder: string): void {
  const config = readFileSync(join(folder, "azimuth.yaml"), "utf8");
  const write = (name: string, text: string): void => {
    const file = join(folder, name);
    if (existsSync(dirname(file))) writeFileSync(file, text, { mode: 0o600 });
  };

  const { dnskey, pem } = deriveKey("key");
  const head = `Zone: signed.example.\nTag: 53698\nDNSKEY: 257 3 13 ${dnskey}\nChecksum: f0a0db294ce3ce6c`;
  write("state/dnssec/signed.example/ea46182a752d1fdd.pem", `${head}\n${pem}`);
  write("update.secret", `${deriveSecret("update").toString("base64")}\n`);
  write("state/identity/server.key", deriveKey(/ name: (\w+)/.exec(config)![1]!).pem);

  const [signingSecret] = /\S*signing\.secret/.exec(config) ?? [];
  if (signingSecret === undefined) return;
  write(signingSecret, `${deriveSecret("secret").toString("base64")}\n`);
  write("state/identity/ca.key", deriveKey("ca").pem);
}

function deriveKey(name: string): { readonly dnskey: string; readonly pem: string } {
  const d = deriveSecret(name);
  const pair = createECDH("prime256v1");
  pair.setPrivateKey(d);

  const point = pair.getPublicKey().subarray(1);
  const [x, y] = [point.toString("base64url", 0, 32), point.toString("base64url", 32)];
  const key = { kty: "EC", crv: "P-256", d: d.toString("base64url"), x, y };
  const pem = createPrivateKey({ format: "jwk", key }).export({ type: "pkcs8", format: "pem" });
  return { dnskey: point.toString("base64"), pem: String(pem) };
}
