// SPDX-License-Identifier: Apache-2.0
/**
 * The operations of the PowerDNS API that describe the server, and the actions on a zone that
 * change no data. operations.ts registers each export under its name.
 */

import { version } from "../../base/system/version.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { countReaderQueries, listCountingReaders } from "../../runtime/dataplane/reader-counts.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import { nameAt, quoted, Refusal } from "../../runtime/powerdns/fields.ts";
import { documentReply, SERVER, SERVERS } from "../../runtime/powerdns/protocol.ts";
import { type Call, readQueryParameter, requireZone } from "./call.ts";

const SERVER_DOCUMENT = {
  config_url: `${SERVER}/config{/config_setting}`,
  daemon_type: "authoritative",
  id: "localhost",
  type: "Server",
  url: SERVER,
  // Clients choose their requests by it. From version 5 they would use views and further changetypes.
  version: "4.9.0-azimuth",
  zones_url: `${SERVER}/zones{/zone}`,
};

export const getApi = (): Reply =>
  documentReply([{ api_features: [], server_url: `${SERVERS}{/server}` }]);
export const listServers = (): Reply => documentReply([SERVER_DOCUMENT]);
export const getServer = (): Reply => documentReply(SERVER_DOCUMENT);

/**
 * Returns a fixed configuration. octoDNS sends dynamic records only to a server that has the first
 * two settings.
 */
export function getConfig(): Reply {
  const settings = { "enable-lua-records": "yes", launch: "geoip", "azimuth-version": version };
  const rows = Object.entries(settings);
  return documentReply(rows.map(([name, value]) => ({ name, type: "ConfigSetting", value })));
}

export function getStatistics(call: Call): Reply {
  const { host, request } = call;
  if (request.rights !== undefined)
    throw new Refusal("Statistics need a token that is not limited by `rights`", 403);

  const readers = listCountingReaders(host.data);
  const values = {
    queries: readers.reduce((sum, { reader }) => sum + countReaderQueries(host.memory, reader), 0),
    "real-memory-usage": process.memoryUsage.rss(),
    uptime: Math.floor(process.uptime()),
  };

  const wanted = readQueryParameter(call, "statistic") ?? "";
  const rows = Object.entries(values).filter(([name]) => wanted === "" || name === wanted);
  if (rows.length === 0) throw new Refusal(`statistic: there is no ${quoted(wanted)}`);
  return documentReply(rows.map(([name, n]) => ({ name, type: "StatisticItem", value: `${n}` })));
}

export function flushCache(call: Call): Reply {
  call.audited["domain"] = nameToText(nameAt(readQueryParameter(call, "domain"), "domain"));
  return documentReply({ count: 0, result: "Azimuth has no cache of its zones" });
}

export function rectify(call: Call): Reply {
  requireZone(call);
  return documentReply({ result: "Azimuth has nothing to rectify" });
}

/**
 * Succeeds even if there is no server to notify, because ACME clients call it after each change,
 * and give up if it fails.
 */
export async function notify(call: Call): Promise<Reply> {
  const result = await call.zones.zoneAction(requireZone(call).zone, "notify");
  return documentReply({ result: result?.ok ? "Notification queued" : "No server to notify" });
}

export async function retrieve(call: Call): Promise<Reply> {
  const { zone } = requireZone(call, "manage");
  const result = await call.zones.zoneAction(zone, "retransfer");
  if (!result?.ok)
    throw new Refusal(`${zone}: ${result?.reasons.join("; ") ?? "there is no such zone"}`);
  return documentReply({ result: `The transfer of ${zone} has begun` });
}
