// SPDX-License-Identifier: Apache-2.0
/**
 * The operations of the PowerDNS API that create, change and delete a zone. They translate the
 * request (settings.ts, plan.ts), and pass it to the `zones` service.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { equalName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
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
import { DELETION, readEdits } from "../../runtime/powerdns/rrsets.ts";
import {
  makeZoneRefusal,
  type ZoneFailure,
  type ZoneOptions,
  type ZoneOutcome,
  type ZoneProperties,
  type ZoneResource,
} from "../zones/resource.ts";
import { type Call, requireRight, requireZone } from "./call.ts";
import { readServedRRsets } from "./contents.ts";
import { replaceRecords } from "./patch.ts";
import { describeEditsForAudit, type OtherRows, planEdits } from "./plan.ts";
import { makePowerDnsZoneReply, wantsRRsets } from "./read.ts";
import { chooseFirstApiSerial } from "./serials.ts";
import { applyZoneFields } from "./settings.ts";
import { listSteeredNamesOfZone } from "./steering.ts";

export async function createZone(call: Call): Promise<Reply> {
  const { host, zones, request } = call;
  const document = await call.document();
  const name = nameAt(document["name"], "name");
  const apex = nameToText(name);
  call.audited["name"] = apex;

  if (apex.startsWith("*")) throw new Refusal("name: a zone cannot be a wildcard");
  requireRight(refuseManage(request, apex));
  if (zones.resource(apex) !== null) throw new Refusal(`The zone ${apex} exists already`, 409);
  // This call only validates the parameter `rrsets`, before anything is changed.
  wantsRRsets(call);

  const defaults = { settings: {}, attributes: { soa_edit_api: "DEFAULT" } };
  const edited = applyZoneFields(host, document, defaults, null);
  const properties = withAzimuthFields(edited, document["azimuth"]);
  Object.assign(call.audited, properties);

  const rrsets = listAt(document["rrsets"], "rrsets") ?? [];
  // The `true` of `readEdits`, and of `planEdits` below, says that the zone is new.
  const edits = await finishInSlices(readEdits(rrsets, name, true));
  if (edits.length > 0) call.audited["rrsets"] = describeEditsForAudit(edits);
  const text = isMissing(document["zone"]) ? "" : textAt(document["zone"], "zone");
  if (text !== "" && edits.length > 0) throw new Refusal("zone: cannot be combined with rrsets");

  const isSecondary = properties.settings.primaries !== undefined;
  if (isSecondary && edits.length > 0) throw new Refusal("rrsets: a secondary zone takes none");
  if (properties.settings.catalog && readNameservers(document).length > 0) {
    throw new Refusal("nameservers: a Consumer zone takes none");
  }

  const nameservers = isSecondary ? [] : readNameservers(document);
  const hasNsEdit = edits.some(({ owner, type }) => type === Type.NS && equalName(owner, name));
  const usesTemplate = !isSecondary && text === "" && nameservers.length === 0 && !hasNsEdit;
  // The name servers of `zoneTemplate` count as deleted, so they are served but not listed.
  const allEdits = usesTemplate ? [...edits, { ...DELETION, owner: name, type: Type.NS }] : edits;

  const makePlan = () => planEdits(call, apex, allEdits, true);
  const firstPlan = await makePlan();
  const zone = {
    ...properties,
    sets: firstPlan.sets,
    text: text === "" ? undefined : text,
    nameservers,
    mayLackNs: true,
    serialOf: (soaSerial: number | null) =>
      chooseFirstApiSerial(edited.attributes, soaSerial ?? readSerialField(document), new Date()),
    steered: firstPlan.steered ?? [],
  };

  // `also` gives the rows of extras and steering for each attempt of the commit. The first plan is
  // still valid unless the store has changed since.
  const also = catchRefusals(async () =>
    firstPlan.also.base === host.store.head().version ? firstPlan.also : (await makePlan()).also,
  );
  return makePowerDnsZoneReply(
    call,
    unwrapOutcome(call, await zones.createZone(apex, zone, { also, holder: request })),
    201,
  );
}

/**
 * Adds the settings and attributes in the field `azimuth`, which an import needs because PowerDNS
 * has no fields for them. They are validated later, with all others.
 */
function withAzimuthFields(zone: ZoneProperties, azimuthField: unknown): ZoneProperties {
  const { settings = {}, attributes = {} } = objectAt(azimuthField ?? {}, "azimuth");
  return {
    settings: { ...zone.settings, ...objectAt(settings, "azimuth.settings") },
    attributes: { ...zone.attributes, ...objectAt(attributes, "azimuth.attributes") },
  } as ZoneProperties;
}

/** Reads the field `serial`. As in PowerDNS, a value that is not a number counts as 0. */
const readSerialField = ({ serial }: Fields): number =>
  typeof serial === "number" ? serial >>> 0 : 0;

function readNameservers(document: Fields): readonly string[] {
  const names = textsAt(document["nameservers"], "nameservers") ?? [];
  return names.map((text, i) => nameToText(nameAt(text, `nameservers.${i}`)));
}

export async function changeZone(call: Call): Promise<Reply> {
  const zone = requireZone(call, "manage");
  const document = await call.document();
  const rrsets = listAt(document["rrsets"], "rrsets") ?? [];
  const edit = (current: ZoneProperties) => applyZoneFields(call.host, document, current, zone);
  const wanted = edit(zone);
  Object.assign(call.audited, wanted);

  if (
    wanted.settings.primaries !== undefined &&
    listSteeredNamesOfZone(call.host, zone.zone).length > 0
  ) {
    throw new Refusal("kind: a zone with steered names cannot become a secondary");
  }
  // A secondary becomes a primary. Without records that is a harm, which is refused if
  // `node.requireForce` is set.
  const isPromoted =
    zone.settings.primaries !== undefined && wanted.settings.primaries === undefined;
  if (
    isPromoted &&
    call.zones.refusesHarm(false) &&
    readServedRRsets(call.host, zone.zone, nameFromText(zone.zone)!).length === 0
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

/**
 * Changes the settings and attributes of a zone through the `zones` service. Throws a Refusal if
 * that fails.
 */
export async function editZone(
  call: Call,
  apex: string,
  edit: (current: ZoneProperties) => ZoneProperties,
  options: ZoneOptions = {},
): Promise<ZoneResource> {
  // The store would mistake a thrown refusal for a failure of its own, so it is caught and thrown
  // afterwards.
  let refusal: unknown = null;
  const outcome = await call.zones.changeZone(
    apex,
    (current) => {
      try {
        return edit(current);
      } catch (error) {
        refusal = error;
        return current;
      }
    },
    { ...options, holder: call.request },
  );
  if (refusal !== null) throw refusal;
  return unwrapOutcome(call, outcome);
}

export async function deleteZone(call: Call): Promise<Reply> {
  unwrapOutcome(
    call,
    await call.zones.deleteZone(requireZone(call, "manage").zone, { holder: call.request }),
  );
  return NO_CONTENT;
}

type Rows = Omit<OtherRows, "base">;

/** Wraps `plan` so that a thrown Refusal becomes a result, as `ZoneOptions.also` requires. */
function catchRefusals(plan: () => Promise<Rows>): () => Promise<Rows | ZoneFailure> {
  return () =>
    plan().catch((error: unknown): ZoneFailure => {
      if (!(error instanceof Refusal)) throw error;
      const reason = error.message;
      return error.status === 503 ? { outcome: "unavailable", reason } : makeZoneRefusal(reason);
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

/** Returns the zone after a successful change, or throws the failure as a Refusal. */
function unwrapOutcome({ audited }: Call, result: ZoneOutcome): ZoneResource {
  // Warnings go to the audit log, because replies of PowerDNS have no place for them.
  if (result.outcome === "done" && result.warnings.length > 0)
    audited["warnings"] = result.warnings;
  if (result.outcome === "done") return result.resource;

  const errors = result.outcome === "refused" ? result.errors : [];
  const reasons = errors.map(({ field, detail }) => `${field}: ${detail}`);
  throw new Refusal([result.reason, ...reasons].join("; "), STATUSES[result.outcome]);
}
