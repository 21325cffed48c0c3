// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the routes of the PowerDNS HTTP API that Azimuth emulates, and builds replies in its
 * format.
 */
import type { Reply } from "../http/problem.ts";

export const SERVERS = "/api/v1/servers";
export const SERVER = `${SERVERS}/localhost`;
const ZONE = `${SERVER}/zones/:id`;

/** Method, path, our operation, and the tag and id by which generated clients call it. */
export const ROUTES = [
  ["GET", SERVERS, "listServers", "servers.listServers"],
  ["GET", SERVER, "getServer", "servers.listServer"],
  ["GET", `${SERVER}/config`, "getConfig", "config.getConfig"],
  ["GET", `${SERVER}/statistics`, "getStatistics", "stats.getStats"],
  ["GET", `${SERVER}/search-data`, "search", "search.searchData"],
  ["PUT", `${SERVER}/cache/flush`, "flushCache", "servers.cacheFlushByName"],
  ["GET", `${SERVER}/zones`, "listZones", "zones.listZones"],
  ["POST", `${SERVER}/zones`, "createZone", "zones.createZone"],
  ["GET", ZONE, "getZone", "zones.listZone"],
  ["PATCH", ZONE, "changeRecords", "zones.patchZone"],
  ["PUT", ZONE, "changeZone", "zones.putZone"],
  ["DELETE", ZONE, "deleteZone", "zones.deleteZone"],
  ["GET", `${ZONE}/export`, "exportZone", "zones.axfrExportZone"],
  ["PUT", `${ZONE}/notify`, "notify", "zones.notifyZone"],
  ["PUT", `${ZONE}/axfr-retrieve`, "retrieve", "zones.axfrRetrieveZone"],
  ["PUT", `${ZONE}/rectify`, "rectify", "zones.rectifyZone"],
  ["GET", `${ZONE}/cryptokeys`, "listKeys", "zonecryptokey.listCryptokeys"],
  ["POST", `${ZONE}/cryptokeys`, "createKey", "zonecryptokey.createCryptokey"],
  ["GET", `${ZONE}/cryptokeys/:key`, "getKey", "zonecryptokey.getCryptokey"],
  ["PUT", `${ZONE}/cryptokeys/:key`, "changeKey", "zonecryptokey.modifyCryptokey"],
  ["DELETE", `${ZONE}/cryptokeys/:key`, "deleteKey", "zonecryptokey.deleteCryptokey"],
  ["GET", `${ZONE}/metadata`, "listMetadata", "zonemetadata.listMetadata"],
  ["POST", `${ZONE}/metadata`, "addMetadata", "zonemetadata.createMetadata"],
  ["GET", `${ZONE}/metadata/:kind`, "getMetadata", "zonemetadata.getMetadata"],
  ["PUT", `${ZONE}/metadata/:kind`, "putMetadata", "zonemetadata.modifyMetadata"],
  ["DELETE", `${ZONE}/metadata/:kind`, "deleteMetadata", "zonemetadata.deleteMetadata"],
  ["GET", `${SERVER}/tsigkeys`, "listTsigKeys", "tsigkey.listTSIGKeys"],
  ["POST", `${SERVER}/tsigkeys`, "createTsigKey", "tsigkey.createTSIGKey"],
  ["GET", `${SERVER}/tsigkeys/:key`, "getTsigKey", "tsigkey.getTSIGKey"],
  ["PUT", `${SERVER}/tsigkeys/:key`, "changeTsigKey", "tsigkey.putTSIGKey"],
  ["DELETE", `${SERVER}/tsigkeys/:key`, "deleteTsigKey", "tsigkey.deleteTSIGKey"],
] as const;

/** Some clients recognize an error only with exactly this media type, without a charset. */
export const DIALECT_MEDIA = "application/json";

export const NO_CONTENT: Reply = { status: 204, media: DIALECT_MEDIA, body: "" };

export function documentReply(document: unknown, status = 200): Reply {
  return { status, media: DIALECT_MEDIA, body: `${JSON.stringify(document)}\n` };
}

/**
 * Generates a JSON list in pieces. A null document yields an empty piece, which lets other work
 * run.
 */
export function* listPieces(documents: Iterable<object | null>): Generator<string> {
  let separator = "";
  yield "[";
  for (const document of documents) {
    yield document === null ? "" : separator + JSON.stringify(document);
    if (document !== null) separator = ",";
  }
  yield "]";
}
