// SPDX-License-Identifier: Apache-2.0
/** Reads the files that the command line needs to connect to a server on another machine. */
import { readRegular } from "../../base/system/file.ts";
import { markTrustAnchors, parseCertificates } from "../../base/system/tls-peer.ts";
import { systemAuthorities } from "../../runtime/net/authorities.ts";
import { PEM_SIZE_MAX } from "../../runtime/net/tls-files.ts";
import { readToken } from "../../runtime/net/token-file.ts";
import type { RemoteServer } from "../../runtime/terminal/client.ts";
import type { RemoteTarget } from "../../runtime/terminal/remote.ts";

/** On failure it returns a message that names the file, and quotes nothing of its content. */
export async function openRemote({
  url,
  tokenFile,
  ca,
}: RemoteTarget): Promise<RemoteServer | string> {
  const token = tokenFile === "" ? null : readToken(tokenFile);
  if (token instanceof Error) return `${tokenFile}: ${token.message}`;

  if (!url.startsWith("https:")) return { url, token, ca: [], pinned: [] };
  if (ca === "") return { url, token, ca: systemAuthorities().ca ?? null, pinned: [] };

  const octets = readRegular(ca, PEM_SIZE_MAX);
  if (typeof octets === "string") return `${ca}: ${octets}`;
  try {
    const certificates = parseCertificates(octets);
    const pinned = certificates.map(({ fingerprint256 }) => fingerprint256);
    const trusted = String(markTrustAnchors(certificates.join("")));
    if (pinned.length > 0) return { url, token, ca: [trusted], pinned };
  } catch {
    // A damaged certificate is reported like a file without any.
  }
  return `${ca} has no PEM certificate`;
}
