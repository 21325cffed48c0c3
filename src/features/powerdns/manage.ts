// SPDX-License-Identifier: Apache-2.0
/** The operations that create, change and delete a zone. */
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import { refuseManage } from "../../runtime/http/rights.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import {
  type Fields,
  isMissing,
  listAt,
  nameAt,
  objectAt,
  Refusal,
  textAt,
  textsAt,
} from "../../runtime/powerdns/fields.ts";
import { NO_CONTENT } from "../../runtime/powerdns/protocol.ts";
import { readEdits } from "../../runtime/powerdns/rrsets.ts";
import {
  refused,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneOutcome,
  type ZoneProperties,
  type ZoneResource,
} from "../zones/resource.ts";
import { type Call, requireRight, zoneOf } from "./call.ts";
import { rrsetsAt } from "./contents.ts";
import { replaceRecords } from "./patch.ts";
import { auditedEdits, type OtherRows, planEdits } from "./plan.ts";
import { wantsRRsets, zoneReply } from "./read.ts";
import { firstSerial } from "./serials.ts";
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
  const edited = editedBy(host, document, defaults, null);
  const properties = withOwn(edited, document["azimuth"]);
  Object.assign(call.audited, properties);
  const rrsets = listAt(document["rrsets"], "rrsets") ?? [];
  const edits = await finishInSlices(readEdits(rrsets, name, true));
  if (edits.length > 0) call.audited["rrsets"] = auditedEdits(edits);
  const text = isMissing(document["zone"]) ? "" : textAt(document["zone"], "zone");
  if (text !== "" && edits.length > 0) throw new Refusal("zone: cannot be combined with rrsets");
  const isSecondary = properties.settings.primaries !== undefined;
  if (isSecondary && edits.length > 0) throw new Refusal("rrsets: a secondary zone takes none");
  if (properties.settings.catalog && nameserversOf(document).length > 0) {
    throw new Refusal("nameservers: a Consumer zone takes none");
  }
  const plan = () => planEdits(call, apex, edits, true);
  const first = await plan();
  const zone = {
    ...properties,
    sets: first.sets,
    text: text === "" ? undefined : text,
    nameservers: isSecondary ? [] : nameserversOf(document),
    mayLackNs: true,
    serialOf: (own: number | null) =>
      firstSerial(edited.attributes, own ?? serialIn(document), new Date()),
    steered: first.steered ?? [],
  };
  // The plan is still good unless the store has changed since.
  const also = rowsOf(async () =>
    first.also.base === host.store.head().version ? first.also : (await plan()).also,
  );
  return zoneReply(
    call,
    resourceOf(call, await zones.createZone(apex, zone, { also, holder: request })),
    201,
  );
}

/** An import needs settings that PowerDNS has no fields for. They are checked with all others. */
function withOwn(zone: ZoneProperties, own: unknown): ZoneProperties {
  const { settings = {}, attributes = {} } = objectAt(own ?? {}, "azimuth");
  return {
    settings: { ...zone.settings, ...objectAt(settings, "azimuth.settings") },
    attributes: { ...zone.attributes, ...objectAt(attributes, "azimuth.attributes") },
  } as ZoneProperties;
}

/** As in PowerDNS, what is no number counts as 0. */
const serialIn = ({ serial }: Fields): number => (typeof serial === "number" ? serial >>> 0 : 0);

function nameserversOf(document: Fields): readonly string[] {
  const names = textsAt(document["nameservers"], "nameservers") ?? [];
  return names.map((text, i) => nameToText(nameAt(text, `nameservers.${i}`)));
}

export async function changeZone(call: Call): Promise<Reply> {
  const zone = zoneOf(call, "manage");
  const document = await call.document();
  const rrsets = listAt(document["rrsets"], "rrsets") ?? [];
  const edit = (now: ZoneProperties) => editedBy(call.host, document, now, zone);
  const wanted = edit(zone);
  Object.assign(call.audited, wanted);
  if (wanted.settings.primaries !== undefined && steeredIn(call.host, zone.zone).length > 0) {
    throw new Refusal("kind: a zone with steered names cannot become a secondary");
  }
  const isPromoted =
    zone.settings.primaries !== undefined && wanted.settings.primaries === undefined;
  if (
    isPromoted &&
    call.zones.refusesHarm(false) &&
    rrsetsAt(call.host, zone.zone, nameFromText(zone.zone)!).length === 0
  ) {
    throw new Refusal(
      "kind: the zone has no records from its masters: wait for them, or delete it and create it again",
    );
  }
  const options = { dropSignatures: document["dropSignatures"] === true };
  if (rrsets.length > 0) {
    // Settings that are refused must leave the records as they are.
    await editZone(call, zone.zone, edit, { ...options, dryRun: true });
    await replaceRecords(call, { ...zone, attributes: wanted.attributes }, rrsets);
  }
  await editZone(call, zone.zone, edit, options);
  return NO_CONTENT;
}

export async function editZone(
  call: Call,
  apex: string,
  edit: (now: ZoneProperties) => ZoneProperties,
  options: ZoneOptions = {},
): Promise<ZoneResource> {
  // The store would take a refusal that is thrown for its own failure.
  let refusal: unknown = null;
  const outcome = await call.zones.changeZone(
    apex,
    (now) => {
      try {
        return edit(now);
      } catch (error) {
        refusal = error;
        return now;
      }
    },
    { ...options, holder: call.request },
  );
  if (refusal !== null) throw refusal;
  return resourceOf(call, outcome);
}

export async function deleteZone(call: Call): Promise<Reply> {
  resourceOf(
    call,
    await call.zones.deleteZone(zoneOf(call, "manage").zone, { holder: call.request }),
  );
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

function resourceOf({ audited }: Call, result: ZoneOutcome): ZoneResource {
  // Replies of PowerDNS have no place for them.
  if (result.outcome === "done" && result.warnings.length > 0)
    audited["warnings"] = result.warnings;
  if (result.outcome === "done") return result.resource;
  const errors = result.outcome === "refused" ? result.errors : [];
  const reasons = errors.map(({ field, detail }) => `${field}: ${detail}`);
  throw new Refusal([result.reason, ...reasons].join("; "), STATUSES[result.outcome]);
}
