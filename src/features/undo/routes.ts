// SPDX-License-Identifier: Apache-2.0
/** Routes that list the last changes, and undo one. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import {
  list,
  one,
  questionName,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { readWholeChange } from "../../state/store/history-rows.ts";
import { parseApex } from "../zones/requests.ts";
import {
  changeToDocument,
  concernsZone,
  isInEffect,
  type ListedChange,
  listChanges,
} from "./history.ts";
import { pastChangeShape } from "./schemas.ts";
import { service } from "./service.ts";
import { interleave, listRevisionsAndDrains } from "./timeline.ts";
import { undo } from "./undo.ts";

const route = routeOf(service);
const PAST_CHANGE = { name: "PastChange", shape: pastChangeShape };

const flag = z.enum(["true", "false"]).default("false");
const undoQuery = z.strictObject({
  dryRun: flag.describe("Change nothing, only check the undo."),
  force: flag.describe("Overwrite later changes to the same data."),
});

export const routes: readonly RouteRow[] = [
  route({
    id: "listChanges",
    method: "GET",
    role: "operate",
    path: "/api/v1/changes",
    doc: "The last changes of records, zones and steering by API, UPDATE or command, the latest first.",
    query: deferStrictObject(() => ({
      zone: questionName.optional().describe("Only the changes of this zone."),
      all: flag.describe(
        "With the revisions, and the drains and forced states in effect. Ignored with `zone`.",
      ),
      limit: z.coerce
        .number()
        .int()
        .min(1)
        .max(1000)
        .default(50)
        .describe("Maximum number of changes."),
    })),
    replies: [list(PAST_CHANGE, "The changes."), one("Problem", "The store cannot be read.", 503)],
    async handle({ host }, { zone, all, limit }) {
      const { store } = host;
      const others = all === "true" && !zone ? await listRevisionsAndDrains(host) : [];
      if (store.trouble() !== "")
        return problemReply(503, `The store cannot be read: ${store.trouble()}.`);
      const apex = zone && parseApex(zone);
      const changes = listChanges(store.reader).filter(
        (change) => !apex || concernsZone(change, apex),
      );
      return jsonReply(
        interleave(Array.from(changes.take(limit), changeToDocument), others).slice(0, limit),
      );
    },
  }),
  route({
    id: "undoChange",
    needsMember: true,
    method: "POST",
    role: "operate",
    path: "/api/v1/changes/:change/undo",
    doc: "Restores what a change has replaced. The reply is sent when that is served.",
    params: {
      change: "Its id, or `latest` for the last one that is in effect and is not an undo.",
    },
    query: undoQuery,
    replies: [
      one(PAST_CHANGE, "The change that is undone."),
      one("Problem", "The history has no such change.", 404),
      one(
        "Problem",
        "The change is already undone, a later change would be overwritten, or it is a revision, drain or forced state.",
        409,
      ),
      one("Problem", "The earlier state is no longer valid, see `reasons`.", 422),
      one("Problem", "The undo cannot be stored, or a server does not serve it.", 503),
    ],
    handle: ({ host }, query, request) => answerUndo(host, query, request),
  }),
];

/** Finds the revision, drain or forced state that `id` means. `latest` means it only if it is later than `stored`. */
async function findOtherChange(host: Host, id: string, stored: ListedChange | undefined) {
  const others = await listRevisionsAndDrains(host);
  if (id !== "latest") return others.find((other) => other.id === id);

  const last = others.find(isInEffect);
  return last && Date.parse(last.at) > (stored?.atMs ?? 0) ? last : undefined;
}

async function answerUndo(
  host: Host,
  query: z.infer<typeof undoQuery>,
  request: RouteRequest,
): Promise<Reply> {
  const id = request.params["change"]!;
  // The history is read in a commit that writes nothing, so that it includes the changes of other
  // servers.
  const lookup = await host.store.commit(() => ({
    declined: listChanges(host.store.reader).find((change) =>
      id === "latest" ? isInEffect(change) : change.id === id,
    ),
  }));
  if (lookup.kind === "unavailable")
    return problemReply(503, `Nothing can be undone now: ${lookup.reason}.`);

  const listed = lookup.kind === "declined" ? lookup.value : undefined;
  const other =
    id === "latest" || listed === undefined ? await findOtherChange(host, id, listed) : undefined;
  if (other?.undoneBy) return problemReply(409, `${other.id} was undone by ${other.undoneBy}.`);
  if (other !== undefined) {
    const advice = listed ? ` For the change before it, run \`azimuth undo ${listed.id}\`.` : "";
    const subject = id === "latest" ? "The last change is" : "That is";
    return problemReply(
      409,
      `${subject} ${other.id} (${other.summary}). Take it back with \`${other.command}\`.${advice}`,
    );
  }
  if (listed === undefined)
    return problemReply(
      404,
      id === "latest" ? "There is nothing to undo." : `The history has no change ${id}.`,
    );

  const whole = readWholeChange(host.store.reader, listed);
  if (whole === null)
    return problemReply(422, `The history does not have what change ${listed.id} has replaced.`);

  const change = { ...whole, undoneBy: listed.undoneBy };
  const [force, dryRun] = [query.force === "true", query.dryRun === "true"];
  if (change.undoneBy !== undefined && !force)
    return problemReply(409, `Change ${change.id} was undone by change ${change.undoneBy}.`);

  const result = await undo({ host, change, request, force, dryRun });
  if ("warnings" in result)
    return jsonReply({ ...changeToDocument(change), warnings: result.warnings });

  const advice =
    result.status === 409 ? " Undo the later change first, or use --force (API: force=true)." : "";
  return problemReply(
    result.status,
    `The undo of change ${change.id} has failed.${advice}`,
    result.reasons,
  );
}
