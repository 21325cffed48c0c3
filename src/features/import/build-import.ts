// SPDX-License-Identifier: Apache-2.0
/** Runs an importer on a new draft, and writes the draft as azimuth.yaml. */
import { Document, isPair, isScalar, visit, type YAMLMap, type YAMLSeq } from "yaml";
import { STEERING_SECTIONS } from "../../steering/translate/ids.ts";
import {
  createDraft,
  type Draft,
  type DraftAccess,
  ImportError,
  type Imported,
  note,
} from "./draft.ts";
import { buildKeyRights, type ZoneRule } from "./rights.ts";
import { correctZoneFiles } from "./zone-copies.ts";

/**
 * Runs an importer's `fill` on a new draft, and returns the result. If it throws an ImportError,
 * that becomes a note and there is no YAML.
 */
export function buildImport(
  file: string,
  fill: (draft: Draft) => void,
  zonesFolder?: string,
): Imported {
  const draft = createDraft(zonesFolder);
  try {
    fill(draft);
    correctZoneFiles(draft);
    if (draft.listen.length === 0) listenOnLoopback(draft, file);
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, error.message);
    return { yaml: null, notes: draft.notes };
  }

  const { files, notes, zones } = draft;
  return { yaml: draftToYaml(draft, file), files, notes, zones: [...zones.keys()] };
}

/**
 * Without a listen address the server would use its default. Loopback is the choice that allows the
 * least.
 */
function listenOnLoopback(draft: Draft, file: string): void {
  const text =
    "no listen address could be converted, so only this machine gets answers: set node.listen";
  note(draft, { file, line: 0 }, text);
  draft.listen.push("127.0.0.1:53");
}

/** The draft as azimuth.yaml. */
export function draftToYaml(draft: Draft, source: string): string {
  const toSection = <T>(map: ReadonlyMap<string, { readonly id: string; readonly fields: T }>) =>
    Object.fromEntries([...map.values()].map(({ id, fields }) => [id, fields]));
  const steering = STEERING_SECTIONS.filter((name) => draft.steering[name].size > 0);
  const document = {
    node: { listen: [...new Set(draft.listen)], ...Object.fromEntries(draft.node) },
    ...Object.fromEntries(steering.map((name) => [name, Object.fromEntries(draft.steering[name])])),
    ...(draft.keys.size === 0 ? {} : { keys: buildKeysSection(draft) }),
    ...(draft.remotes.size === 0 ? {} : { remotes: toSection(draft.remotes) }),
    ...(draft.signing.size === 0 ? {} : { signing: Object.fromEntries(draft.signing) }),
    zones: Object.fromEntries(draft.zones),
    ...(draft.catalogs.size === 0 ? {} : { catalogs: Object.fromEntries(draft.catalogs) }),
  };

  const tree = new Document(document, { aliasDuplicateObjects: false });
  if (steering.length > 0) visit(tree, { Collection: (_, node) => useFlowStyleIfShort(node) });
  return `# Made from ${JSON.stringify(source)}.\n${tree.toString({ lineWidth: 0 })}`;
}

/** Builds the section `keys`. Each key gets the rights for the zones that it may update. */
function buildKeysSection({ keys, zones, updateRules }: Draft): object {
  // The rules by key id, and then by zone.
  const byKey = new Map<string, Map<string, readonly ZoneRule[]>>();
  for (const [apex, { allowUpdate = [] }] of zones) {
    for (const row of allowUpdate) {
      // Importers keep only update rules that require a key.
      const id = (row as DraftAccess).key!;
      // The empty rule allows every change.
      const rules = updateRules.get(apex)?.get(id) ?? [{}];
      byKey.set(id, (byKey.get(id) ?? new Map()).set(apex, rules));
    }
  }

  const rows = [...keys.values()].map(({ id, fields }) => {
    return [id, { ...fields, rights: buildKeyRights(byKey.get(id) ?? new Map()) }];
  });
  return Object.fromEntries(rows);
}

/** The most characters of a mapping or list that is printed on one line. */
const FLOW_LENGTH_MAX = 90;

/**
 * Prints a short, flat collection on one line, because thousands of endpoints are easier to read
 * that way.
 */
function useFlowStyleIfShort(node: YAMLMap | YAMLSeq): void {
  const isFlat = node.items.every((item) => isScalar(isPair(item) ? item.value : item));
  if (isFlat && node.items.length <= 8) node.flow = JSON.stringify(node).length <= FLOW_LENGTH_MAX;
}
