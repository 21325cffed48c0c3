// SPDX-License-Identifier: Apache-2.0
/** Downloads a new version of a geographic database from its vendor, and verifies its checksum. */
import { createHash } from "node:crypto";
import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";
import { type Downloaded, type DownloadRequest, download } from "../../runtime/net/download.ts";
import { readToken } from "../../runtime/net/token-file.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseNote } from "./files.ts";

/**
 * Timeout of a download. The largest databases have a gigabyte or two, which takes minutes on a
 * slow line.
 */
const DOWNLOAD_MS = 1_800_000;
/**
 * `{month}` in a URL lags by this time, since a vendor publishes the file of a month during its
 * first days.
 */
const PUBLISHED_MS = 5 * 86_400_000;
const CHECKSUM_MS = 30_000;
const CHECKSUM_SIZE_MAX = 64 * 1024;

/**
 * Downloads the vendor's version, unless its checksum or its HTTP validators show that it was seen
 * before.
 */
export async function downloadIfNew(
  database: DatabaseConfig,
  readLastNote: () => DatabaseNote,
): Promise<Downloaded> {
  const { checksumUrl, secretFile, user, ca } = database;
  const secret = secretFile === "" ? "" : readToken(secretFile);
  if (secret instanceof Error) return { kind: "failed", reason: `secretFile: ${secret.message}` };

  const month = new Date(Date.now() - PUBLISHED_MS).toISOString().slice(0, 7);
  const getSecureContext = createTlsContextCache();
  const buildRequest = (url: string, sizeMax: number, timeoutMs: number): DownloadRequest => ({
    url: url.replaceAll("{secret}", encodeURIComponent(secret)).replaceAll("{month}", month),
    credentials: user === "" ? "" : `${user}:${secret}`,
    secureContext: () => getSecureContext(ca),
    sizeMax,
    timeoutMs,
  });

  let vendorChecksum = "";
  if (checksumUrl !== "") {
    const checksumReply = await download(buildRequest(checksumUrl, CHECKSUM_SIZE_MAX, CHECKSUM_MS));
    const text =
      checksumReply.kind === "document" ? Buffer.from(checksumReply.octets).toString("latin1") : "";
    if (checksumReply.kind === "failed")
      return { ...checksumReply, reason: `checksum: ${checksumReply.reason}` };
    // The first run of exactly 64 hexadecimal digits is the SHA-256.
    vendorChecksum = /(?<![\da-f])[\da-f]{64}(?![\da-f])/i.exec(text)?.[0].toLowerCase() ?? "";
    if (vendorChecksum === "")
      return { kind: "failed", reason: "checksum: the document has no SHA-256" };
    if (vendorChecksum === readLastNote().seen) return { kind: "unchanged" };
  }

  // The HTTP validators are sent only if no checksum has shown that the version is new.
  const knownVersion = vendorChecksum === "" ? readLastNote().version : undefined;
  const downloaded = await download({
    ...buildRequest(database.url, FILE_SIZE_MAX, DOWNLOAD_MS),
    known: knownVersion,
  });
  if (downloaded.kind !== "document") return downloaded;

  const sum = sha256Of(downloaded.octets);
  if (vendorChecksum !== "" && sum !== vendorChecksum) {
    return { kind: "failed", reason: "the download does not have the checksum of its vendor" };
  }
  return sum === readLastNote().seen ? { kind: "unchanged" } : downloaded;
}

export function sha256Of(octets: Uint8Array): string {
  return createHash("sha256").update(octets).digest("hex");
}
