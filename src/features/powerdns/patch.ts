// SPDX-License-Identifier: Apache-2.0
/** PATCH of a zone: replaces and deletes RRsets, all of them or none. */

import { nameFromText } from "../../dns/names.ts";
import type { Reply } from "../../http/problem.ts";
import { finishInSlices } from "../../http/work-queue.ts";
import { attempts } from "../../system/attempts.ts";
import { type Call, zoneOf } from "./call.ts";
import { listAt, Refusal } from "./fields.ts";
import { auditedEdits, planEdits } from "./plan.ts";
import { NO_CONTENT } from "./protocol.ts";
import { readEdits } from "./rrsets.ts";

/** A change whose other rows were changed meanwhile is planned again, so many times. */
const TRIES_MAX = 40;

export async function changeRecords(call: Call): Promise<Reply> {
  const { host, zones, request } = call;
  const { zone, serial } = zoneOf(call);
  const rrsets = listAt((await call.document())["rrsets"], "rrsets");
  if (rrsets === null) throw new Refusal("rrsets: is missing");
  const edits = await finishInSlices(readEdits(rrsets, nameFromText(zone)!, false));
  call.audited["rrsets"] = auditedEdits(edits);
  if (edits.length === 0) return NO_CONTENT;
  for await (const _ of attempts({ count: TRIES_MAX })) {
    host.store.poll();
    const { sets, also, steered } = await planEdits(call, zone, edits, false);
    const done = await zones.changeRecords(zone, {
      serial: null,
      sets,
      anySerial: true,
      by: request.caller,
      ...(also.writes.length === 0 ? {} : { also }),
      // Secondaries that get steered names flattened must see that they have changed.
      ...(steered === null ? {} : { steered, serialAbove: serial }),
    });
    if (done === null) throw new Refusal(`There is no zone ${zone}`, 404);
    if (done.outcome === "done") {
      const headers = { "x-pdns-old-serial": `${serial}`, "x-pdns-new-serial": `${done.serial}` };
      return { ...NO_CONTENT, headers };
    }
    if (!done.isOutdated) throw new Refusal(done.reason, done.outcome === "refused" ? 422 : 503);
  }
  throw new Refusal("Other changes were faster every time. Try again.", 503);
}
