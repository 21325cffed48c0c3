// SPDX-License-Identifier: Apache-2.0
/** The operations that create, change and delete a zone. */
import { nameToText } from "../../dns/names.ts";
import type { Reply } from "../../http/problem.ts";
import { refuseManage } from "../../http/rights.ts";
import { finishInSlices } from "../../http/work-queue.ts";
import {
  refused,
  type ZoneFailure,
  type ZoneOutcome,
  type ZoneProperties,
  type ZoneResource,
} from "../zones/resource.ts";
import { type Call, requireRight, zoneOf } from "./call.ts";
import { type Fields, isMissing, listAt, nameAt, Refusal, textAt, textsAt } from "./fields.ts";
import { auditedEdits, type OtherRows, planEdits } from "./plan.ts";
import { NO_CONTENT } from "./protocol.ts";
import { wantsRRsets, zoneReply } from "./read.ts";
import { readEdits } from "./rrsets.ts";
import { editedBy } from "./settings.ts";
import { steeredIn } from "./steering.ts";

export async function createZone(call: Call): Promise<Reply> {
  const { host, zones, request } = call;
  const document = await call.document();
  const name = nameAt(document["name"], "name");
  const apex = nameToText(name);
  call.audited["name"] = apex;
  if (apex.startsWith("*")) throw new Refusal("name: a zone cannot be a wildcard");
  requireRight(refuseManage(request, apex));
  if (zones.resource(apex) !== null) throw new Refusal(`The zone ${apex} exists already`, 409);
  wantsRRsets(call);
  const defaults = { settings: {}, attributes: { soa_edit_api: "DEFAULT" } };
  const properties = editedBy(host, document, defaults, null);
  Object.assign(call.audited, properties);
  const rrsets = listAt(document["rrsets"], "rrsets") ?? [];
  const edits = await finishInSlices(readEdits(rrsets, name, true));
  if (edits.length > 0) call.audited["rrsets"] = auditedEdits(edits);
  const text = isMissing(document["zone"]) ? "" : textAt(document["zone"], "zone");
  if (text !== "" && edits.length > 0) throw new Refusal("zone: cannot go with rrsets");
  const isSecondary = properties.settings.primaries !== undefined;
  if (isSecondary && edits.length > 0) throw new Refusal("rrsets: a secondary zone takes none");
  const plan = () => planEdits(call, apex, edits, true);
  const first = await plan();
  const zone = {
    ...properties,
    sets: first.sets,
    text: text === "" ? undefined : text,
    nameservers: isSecondary ? [] : nameserversOf(document),
    mayLackNs: true,
    steered: first.steered ?? [],
  };
  // The plan is still good unless the store has changed since.
  const also = rowsOf(async () =>
    first.also.base === host.store.head().version ? first.also : (await plan()).also,
  );
  return zoneReply(
    call,
    resourceOf(await zones.createZone(apex, zone, { also, holder: request })),
    201,
  );
}

function nameserversOf(document: Fields): readonly string[] {
  const names = textsAt(document["nameservers"], "nameservers") ?? [];
  return names.map((text, i) => nameToText(nameAt(text, `nameservers.${i}`)));
}

export async function changeZone(call: Call): Promise<Reply> {
  const zone = zoneOf(call, "manage");
  const document = await call.document();
  if ((listAt(document["rrsets"], "rrsets") ?? []).length > 0) {
    throw new Refusal("rrsets: change them with PATCH");
  }
  const edit = (now: ZoneProperties) => editedBy(call.host, document, now, zone);
  const wanted = edit(zone);
  Object.assign(call.audited, wanted);
  if (wanted.settings.primaries !== undefined && steeredIn(call.host, zone.zone).length > 0) {
    throw new Refusal("kind: a zone with steered names cannot become a secondary");
  }
  await editZone(call, zone.zone, edit);
  return NO_CONTENT;
}

export async function editZone(
  { zones }: Call,
  apex: string,
  edit: (now: ZoneProperties) => ZoneProperties,
): Promise<ZoneResource> {
  // The store would take a refusal that is thrown for its own failure.
  let refusal: unknown = null;
  const outcome = await zones.changeZone(apex, (now) => {
    try {
      return edit(now);
    } catch (error) {
      refusal = error;
      return now;
    }
  });
  if (refusal !== null) throw refusal;
  return resourceOf(outcome);
}

export async function deleteZone(call: Call): Promise<Reply> {
  resourceOf(await call.zones.deleteZone(zoneOf(call, "manage").zone));
  return NO_CONTENT;
}

type Rows = Omit<OtherRows, "base">;

function rowsOf(plan: () => Promise<Rows>): () => Promise<Rows | ZoneFailure> {
  return () =>
    plan().catch((error: unknown): ZoneFailure => {
      if (!(error instanceof Refusal)) throw error;
      const reason = error.message;
      return error.status === 503 ? { outcome: "unavailable", reason } : refused(reason);
    });
}

const STATUSES = {
  forbidden: 403,
  missing: 404,
  exists: 409,
  conflict: 409,
  refused: 422,
  unavailable: 503,
};

function resourceOf(result: ZoneOutcome): ZoneResource {
  if (result.outcome === "done") return result.resource;
  const errors = result.outcome === "refused" ? result.errors : [];
  const reasons = errors.map(({ field, detail }) => `${field}: ${detail}`);
  throw new Refusal([result.reason, ...reasons].join("; "), STATUSES[result.outcome]);
}
