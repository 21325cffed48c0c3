// SPDX-License-Identifier: Apache-2.0
/** The samples in test/released have no private key, secret or token. Those that they were made with follow from texts. */
import { createECDH, createPrivateKey, hash } from "node:crypto";
import type { Site } from "../daemon.ts";

export const deriveSecret = (name: string): Buffer =>
  hash("sha256", `azimuth stored state test ${name}`, "buffer");

export function deriveKey(name: string): { readonly dnskey: string; readonly pem: string } {
  const d = deriveSecret(name);
  const pair = createECDH("prime256v1");
  pair.setPrivateKey(d);

  const point = pair.getPublicKey().subarray(1);
  const [x, y] = [point.toString("base64url", 0, 32), point.toString("base64url", 32)];
  const key = { kty: "EC", crv: "P-256", d: d.toString("base64url"), x, y };
  const pem = createPrivateKey({ format: "jwk", key }).export({ type: "pkcs8", format: "pem" });
  return { dnskey: point.toString("base64"), pem: String(pem) };
}

/** That of `signed.example`. */
export function writeTestKey(site: Site): void {
  const { dnskey, pem } = deriveKey("key");
  const head = `Zone: signed.example.\nTag: 53698\nDNSKEY: 257 3 13 ${dnskey}`;
  const file = "state/dnssec/signed.example/ea46182a752d1fdd.pem";
  site.write(file, `${head}\nChecksum: f0a0db294ce3ce6c\n${pem}`);
}
