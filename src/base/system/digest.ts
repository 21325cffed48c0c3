// SPDX-License-Identifier: Apache-2.0
/**
 * SHA-256 from the crypto library of Node.js. Pure code, which may not import that library, gets
 * this function as an argument.
 */
import { hash } from "node:crypto";

/** 32 octets. */
export function sha256(octets: Uint8Array): Uint8Array {
  return hash("sha256", octets, "buffer");
}
