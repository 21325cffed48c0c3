// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the items of a zone or template of a knot.conf to the settings of a zone, or of the
 * members of a catalog.
 */
import { resolve } from "node:path";
import {
  type DraftMembers,
  type DraftZone,
  lostMembers,
  note,
  noteZoneSetting,
  type Place,
} from "../draft.ts";
import { omitEmptyZoneLists } from "../draft-zones.ts";
import { addSigningPolicy, buildKeyImportCommand } from "../signing.ts";
import {
  convertKnotAccess,
  convertKnotServers,
  convertRemoteToAccess,
  type KnotNames,
  listKnotRemotes,
} from "./acl.ts";
import type { SteerZone } from "./geoip.ts";
import { convertQueryModules } from "./query-acl.ts";
import { createSigners, STORAGE } from "./signing.ts";
import { type Block, type Item, readLastValue } from "./text.ts";
import { convertKnotUpdateAcls } from "./update.ts";
import { convertForwarding, convertZonemd } from "./zone-options.ts";

/** What the conversion of zones needs from the whole knot.conf. Maps of blocks are keyed by id. */
export interface Knot extends KnotNames {
  readonly templates: ReadonlyMap<string, Block>;
  /** `automatic-acl` of the server. */
  readonly automatic: boolean;
  /** Returns how Knot signs a zone or template; null if it does not. */
  readonly signerOf: ReturnType<typeof createSigners>;
  /** Adds the steered names of mod-geoip to a zone. */
  readonly steer: SteerZone;
  /** The blocks of mod-dnsproxy. */
  readonly proxies: ReadonlyMap<string, Block>;
  /** The blocks of mod-queryacl, which limits who may query a zone. */
  readonly queryAcls: ReadonlyMap<string, Block>;
  /** The zones with `catalog-role: generate`, by apex. */
  readonly generated: Map<string, { readonly at: Place; readonly row: DraftZone }>;
  /** The member zones of each generated catalog. */
  readonly members: Map<string, Set<string>>;
}

export type Items = ReadonlyMap<string, Item>;

/**
 * Converts the `mod-queryacl` of a zone, including global modules, which are written in the default
 * template. Returns the `allowQuery`, or a string with the reason why it cannot be converted.
 */
export function convertClients({ draft, templates, queryAcls }: Knot, items: Items) {
  const globalModules = templates.get("default")?.items.get("global-module")?.values ?? [];
  return convertQueryModules(
    draft,
    [...globalModules, ...(items.get("module")?.values ?? [])],
    queryAcls,
  );
}

type CatalogField = Pick<DraftZone, "catalog">;

/**
 * Converts the items of a zone or template. Returns null if it has primaries and none of them can
 * be converted.
 */
export function convertZone(knot: Knot, apex: string, items: Items): DraftZone | null {
  const { draft } = knot;
  const acl = items.get("acl");
  const notify = convertKnotServers(knot, items.get("notify"));
  const automatic = knot.automatic ? listAutomaticTransferRules(knot, items.get("notify")) : [];
  const allowTransfer = [...automatic, ...convertKnotAccess(knot, apex, acl, "transfer")];
  const allowNotify = convertKnotAccess(knot, apex, acl, "notify");
  const rules = {
    ...omitEmptyZoneLists({ notify, allowTransfer }),
    ...convertZonemd(draft, apex, items),
  };

  // Without `master`, it is a primary zone.
  if ((items.get("master")?.values.length ?? 0) === 0) {
    const { allowUpdate, rules: updateRules } = convertKnotUpdateAcls(knot, apex, acl);
    const file = resolve(
      readLastValue({ items }, "storage") || STORAGE,
      expandFileName(items, apex),
    );
    draft.updateRules.set(apex, updateRules);
    // Only with `zonefile-sync: 0`, the default, does Knot write each update to the file at once.
    if (allowUpdate.length > 0 && (readLastValue({ items }, "zonefile-sync") || "0") !== "0") {
      const text = "its file may lack updates that the journal has: run knotc -f zone-flush first";
      noteZoneSetting(draft, items.get("zonefile-sync")!.at, apex, text);
    }
    return { file, ...rules, ...omitEmptyZoneLists({ allowUpdate }) };
  }

  const primaries = convertKnotServers(knot, items.get("master"));
  if (primaries.length === 0) return null;
  // `convertForwarding` returns `primaries` too, with the rules for forwarded updates.
  return {
    ...convertForwarding(knot, apex, items, primaries),
    ...rules,
    ...omitEmptyZoneLists({ allowNotify }),
  };
}

/**
 * With `automatic-acl`, a server that is notified may also transfer, unless its remote turns that
 * off.
 */
function listAutomaticTransferRules(knot: Knot, notify: Item | undefined) {
  return listKnotRemotes(knot, notify)
    .filter(([, remote]) => !/^(?:off|false)$/i.test(readLastValue(remote, "automatic-acl")))
    .flatMap(([id, remote]) => convertRemoteToAccess(knot.draft, id, remote, "transfer"));
}

/**
 * Converts the settings for the members of a consumed catalog. A member gets the template of
 * `catalog-template` that is named like its group, or else the first one. If any template cannot be
 * converted, the result is empty, and the catalog is served as an ordinary zone without members.
 */
export function convertCatalogMembers(
  knot: Knot,
  apex: string,
  zone: Block,
  items: Items,
): CatalogField {
  const leaveOutMembers = (why: string): CatalogField => {
    note(
      knot.draft,
      zone.at,
      `members of the catalog ${apex} are left out: ${why}`,
      lostMembers(apex),
    );
    return {};
  };

  const settings: [string, DraftMembers][] = [];
  for (const id of items.get("catalog-template")?.values ?? []) {
    const template = knot.templates.get(id);
    if (template === undefined) return leaveOutMembers(`template ${id} does not exist`);
    const clients = convertClients(knot, template.items);
    if (typeof clients === "string") return leaveOutMembers(`in the template ${id}, ${clients}`);
    const { primaries, ...rules } = convertZone(knot, apex, template.items) ?? {};
    if (primaries === undefined) return leaveOutMembers(`the template ${id} has no primaries`);
    // Empty lists are written out, so that members do not inherit those of the catalog zone.
    const { notify = [], allowTransfer = [], allowNotify = [], ...others } = rules;

    const signer = knot.signerOf(template);
    if (signer !== null) {
      const command = buildKeyImportCommand(knot.draft, "MEMBER", signer);
      note(
        knot.draft,
        template.at,
        `template ${id}: members are not served until their keys are imported: ${command}`,
      );
    }

    // Without `off`, a group would inherit the signing policy of the first template.
    const unsigned = settings[0]?.[1].dnssec === undefined ? {} : { dnssec: "off" };
    const signing = signer === null ? unsigned : { dnssec: addSigningPolicy(knot.draft, signer) };
    settings.push([
      id,
      { primaries, notify, ...clients, allowTransfer, allowNotify, ...others, ...signing },
    ]);
  }

  const [first] = settings;
  if (first === undefined) return leaveOutMembers("it has no catalog-template");
  const groups = settings.length > 1 ? { groups: Object.fromEntries(settings) } : {};
  return { catalog: { members: first[1], ...groups } };
}

/**
 * Expands the pattern of a zone's `file`. `%s` is the zone's name, `%c[0]` and `%c[0-1]` its
 * characters, `%l[0]` its labels from the last, and `%%` a percent sign. For example.com,
 * `%l[0]/%c[0-1]/%s` gives `com/ex/example.com`.
 */
function expandFileName(items: Items, apex: string): string {
  const labels = apex.split(".").reverse();
  const pattern = readLastValue({ items }, "file") || "%s.zone";
  return pattern.replace(
    /%(?:([s%])|c\[(\d+)(?:-(\d+))?\]|l\[(\d+)\])/g,
    (_, sign?: string, from?: string, to?: string, label?: string) => {
      if (sign !== undefined) return sign === "%" ? "%" : apex.replace(/^\.$/, "");
      if (label !== undefined) return labels[Number(label)] ?? "";
      return `${apex}.`.slice(Number(from), Number(to ?? from) + 1);
    },
  );
}
