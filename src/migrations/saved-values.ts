// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the last good configuration and the saved steering. Formats 2 to 5 wrote them in the
 * format of V8, and format 6 in that and as portable text:
 *
 *   V8's octets | portable text | newline, size of the text in 12 digits, MARK
 *
 * A configuration and its edit become one file.
 */
import { hash } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { deserialize } from "node:v8";
import { reasonOf } from "../base/common/reason.ts";
import { LARGE_ANSWERS_PER_SECOND } from "../base/layout/settings.ts";
import { LAST_BASE_NAME, LAST_GOOD_NAME } from "../reconciler/reload/last-good.ts";
import type { Saved } from "../reconciler/reload/last-good-format.ts";
import { withAllNames } from "../reconciler/reload/saved-names.ts";
import { zonesFromRuns, zonesToRuns } from "../reconciler/reload/zone-runs.ts";
import { RULES_NAME } from "../reconciler/service-host/saved-steering.ts";
import { isLoopback } from "../state/config/listen.ts";
import { type ApiAccess, NO_ACCESS } from "../state/config/node/api.ts";
import { overloadFields } from "../state/config/node/schema-overload.ts";
import { NODE_SIGNING_DEFAULT } from "../state/config/node/section.ts";
import type { NodeConfig } from "../state/config/node.ts";
import { decodePortable, encodePortable } from "../state/files/portable-value.ts";
import { changeState, type StateChanges } from "../steering/resource/changes.ts";
import { isSecondary } from "../steering/resource/roles.ts";
import { buildSavedZonePath } from "../steering/resource/saved-path.ts";
import { compactNames } from "../steering/resource/steered-names.ts";
import type { Zone } from "../steering/resource/types.ts";
import type { Draft, Step } from "./step.ts";

const V8_FIRST_OCTET = 0xff;
const MARK = " octets of portable value\n";
const FOOTER_SIZE = 1 + 12 + MARK.length;

type OldWhole = Pick<Saved, "runs" | "configFile" | "lastGood"> & { readonly id?: string };

interface OldEdit {
  readonly baseSize: number;
  /** Without it, the octets of the base follow in the same file. */
  readonly baseId?: string;
  readonly changes: StateChanges;
}

export const savedValues: Step = {
  from: 6,
  name: "the last good configuration and the saved steering",
  run(draft) {
    const baseFile = join(draft.folder, LAST_BASE_NAME);
    const baseOctets = existsSync(baseFile) ? readFileSync(baseFile) : Buffer.alloc(0);
    convertFile(draft, LAST_GOOD_NAME, (octets) => convertConfiguration(octets, baseOctets));
    if (baseOctets[0] === V8_FIRST_OCTET) rmSync(baseFile);

    convertFile(draft, RULES_NAME, (octets) => {
      const {
        isOfLastTable: _,
        release: __,
        ...rules
      } = decodeOld<Record<string, unknown>>(octets);
      return rules;
    });
  },
};

function convertFile(
  { folder, warn }: Draft,
  name: string,
  convert: (old: Buffer) => object,
): void {
  const file = join(folder, name);
  const octets = existsSync(file) ? readFileSync(file) : null;
  if (octets?.[0] !== V8_FIRST_OCTET) return;

  let text: string;
  try {
    text = encodePortable(convert(octets));
  } catch (error) {
    warn(`${name} is damaged, or was written by a newer Node.js: ${reasonOf(error)}`);
    // As it is, it would make each start migrate the folder. The copy of the old state keeps it.
    text = "";
  }
  writeFileSync(file, text);
}

function decodeOld<T>(octets: Buffer): T {
  const end = octets.length - FOOTER_SIZE;
  const footer = octets.toString("latin1", Math.max(0, end));
  if (!footer.endsWith(MARK)) return deserialize(octets);
  return decodePortable(octets.toString("utf8", end - Number.parseInt(footer, 10), end)) as T;
}

function convertConfiguration(octets: Buffer, baseOctets: Buffer): Saved {
  const first = decodeOld<OldWhole | OldEdit>(octets);
  const edit = "baseSize" in first ? first : null;
  const { runs, configFile, lastGood } =
    edit === null ? (first as OldWhole) : decodeBase(edit, octets, baseOctets);

  let state = runs ? { ...lastGood.state, zones: zonesFromRuns(runs) } : lastGood.state;
  if (edit !== null) state = changeState(state, withAllNames(state, edit.changes));

  // Up to 20,000 steered names were saved as plain rows.
  const zones = state.zones.map(withSavedPath).map((zone) => {
    const steered = compactNames(zone.steered);
    return steered === zone.steered ? zone : { ...zone, steered };
  });
  return {
    ...(runs && { runs: zonesToRuns(zones) }),
    configFile,
    lastGood: {
      ...lastGood,
      node: completeNode(lastGood.node),
      state: { ...state, zones: runs ? [] : zones },
    },
    // No program has this id, so the text is read again.
    reader: "",
    id: hash("sha256", octets),
  };
}

/** A secondary zone had a file of its own (secondary-zones.ts). */
function withSavedPath(zone: Zone): Zone {
  if (!isSecondary(zone)) return zone;
  return { ...zone, file: buildSavedZonePath(dirname(zone.file), zone.apex) };
}

function decodeBase({ baseId, baseSize }: OldEdit, octets: Buffer, baseOctets: Buffer): OldWhole {
  const base = decodeOld<OldWhole>(baseId === undefined ? octets.subarray(-baseSize) : baseOctets);
  if (base.id !== baseId) throw new Error("the edit belongs to another configuration");
  return base;
}

/** `operate` was the default, and nothing shows whether it was written. The file says so at its next reading. */
function closeLoopback({ api, apiAccess }: NodeConfig): ApiAccess {
  const access = { ...NO_ACCESS, loopbackRole: "operate" as const, ...apiAccess };
  if (access.loopbackRole !== "operate") return access;

  const isLocal = api !== null && isLoopback(api) && !access.publicOrigin;
  return { ...access, loopbackRole: "none", ...(isLocal && { withoutToken: "select" }) };
}

function completeNode(node: NodeConfig): NodeConfig {
  const rateLimit = { ...node.edns.rateLimit, largeAnswersPerSecond: LARGE_ANSWERS_PER_SECOND };
  return {
    ...node,
    // `false` was the default too, and was not saved.
    requireForce: true,
    edns: { ...node.edns, rateLimit },
    apiAccess: closeLoopback(node),
    overload: node.overload ?? overloadFields.parse({}),
    signing: node.signing ?? NODE_SIGNING_DEFAULT,
  };
}
