// SPDX-License-Identifier: Apache-2.0
/**
 * The API of discovery: lists sources of endpoints and all lookups, and accepts a shrunken list.
 */
import { pageQuery, pageReply } from "../../runtime/http/paging.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { list, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { lookupShape, sourceShape } from "./schemas.ts";
import { service } from "./service.ts";

const route = routeOf(service);
const source = { name: "Source", shape: sourceShape };
const lookup = { name: "Lookup", shape: lookupShape };

export const routes: readonly RouteRow[] = [
  route({
    id: "listSources",
    method: "GET",
    role: "read",
    path: "/api/v1/sources",
    doc: "The sources of endpoints: whether they work, and what they list.",
    query: noQuery,
    replies: [list(source, "The sources.")],
    handle: async (discovery) => jsonReply((await discovery.running())?.sources() ?? []),
  }),
  route({
    id: "acceptSource",
    needsMember: true,
    method: "POST",
    role: "operate",
    path: "/api/v1/sources/:source/accept",
    doc: "Confirms that the list of a source has really shrunk. The targets that were held are removed.",
    params: { source: "Id of the source." },
    query: noQuery,
    replies: [
      one(source, "The source. It has no held targets now."),
      one("Problem", "There is no such source.", 404),
      one("Problem", "The targets are still held, see `detail`.", 503),
    ],
    async handle(discovery, _, { params: { source: id = "" } }) {
      const running = await discovery.running();
      const status = () => running?.sources().find((row) => row.source === id);
      if (status() === undefined) return problemReply(404, `There is no source ${id}.`);
      const reason = await running!.accept(id);
      if (reason !== null) return problemReply(503, `The targets are still held: ${reason}.`);
      return jsonReply(status());
    },
  }),
  route({
    id: "listLookups",
    method: "GET",
    role: "read",
    path: "/api/v1/lookups",
    doc: "All host names and sources that are looked up, with their targets.",
    query: pageQuery,
    replies: [list(lookup, "The lookups.")],
    async handle(discovery, page) {
      const rows = (await discovery.running())?.lookups() ?? [];
      return pageReply(rows, ({ key }) => key, page, "/api/v1/lookups");
    },
  }),
];
