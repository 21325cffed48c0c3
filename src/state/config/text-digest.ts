// SPDX-License-Identifier: Apache-2.0
/** Recognises the text of a configuration that was read before. */
import { hash } from "node:crypto";

/** Equal for equal texts. */
export function octetsDigest(octets: Uint8Array): string {
  return hash("sha256", octets);
}
