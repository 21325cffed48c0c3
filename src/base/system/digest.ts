// SPDX-License-Identifier: Apache-2.0
/** SHA-256 from the runtime's crypto library, which the shell passes to the core. */
import { hash } from "node:crypto";

/** 32 octets. */
export function sha256(octets: Uint8Array): Uint8Array {
  return hash("sha256", octets, "buffer");
}
