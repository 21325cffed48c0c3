// SPDX-License-Identifier: Apache-2.0
/** The digest by which the text of a configuration is recognised when it is read again. */
import { hash } from "node:crypto";

export function octetsDigest(octets: Uint8Array): string {
  return hash("sha256", octets);
}
