// SPDX-License-Identifier: Apache-2.0
/**
 * Signs and verifies DNSSEC data with the OpenSSL of Node.js. RSA and EdDSA are always
 * deterministic; ecdsa.ts makes ECDSA so where it can.
 */
import { type KeyObject, sign, verify } from "node:crypto";
import type { PrivateKeys, PublicKey, Signer } from "../../serving/sign/types.ts";
import { algorithmOf } from "./algorithms.ts";
import { currentEcdsa } from "./ecdsa.ts";
import { privateKeyObject, publicKeyObject } from "./key-pair.ts";

export function createSigner(privateKeys: PrivateKeys): Signer {
  const requirePkcs8 = ({ id, tag }: PublicKey): Uint8Array => {
    const pkcs8 = privateKeys.get(id);
    if (pkcs8 === undefined) throw new Error(`the private key with the tag ${tag} is missing`);
    return pkcs8;
  };

  const privateKey = cacheParsedKeys((key) => privateKeyObject(requirePkcs8(key)));
  const publicKey = cacheParsedKeys(publicKeyObject);

  return {
    sign(key, messages) {
      const algorithm = algorithmOf(key.algorithm);
      if (algorithm.kind === "ec")
        return currentEcdsa().sign(requirePkcs8(key), algorithm.size, messages);

      const { octets, ends } = messages;
      const signatures = Array.from(ends, (end, i) =>
        sign(algorithm.hash, octets.subarray(ends[i - 1] ?? 0, end), privateKey(key)),
      );
      return new Uint8Array(Buffer.concat(signatures));
    },
    verify(key, message, signature) {
      try {
        const options = { key: publicKey(key), dsaEncoding: "ieee-p1363" } as const;
        return verify(algorithmOf(key.algorithm).hash, message, options, signature);
      } catch {
        // The record has no valid key.
        return false;
      }
    },
  };
}

/** Caches parsed keys, because parsing one takes longer than signing. */
function cacheParsedKeys(parse: (key: PublicKey) => KeyObject): typeof parse {
  const parsed = new Map<string, KeyObject>();
  return (key) => {
    if (!parsed.has(key.dnskey)) parsed.set(key.dnskey, parse(key));
    return parsed.get(key.dnskey)!;
  };
}
