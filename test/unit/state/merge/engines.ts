// SPDX-License-Identifier: Apache-2.0
/**
 * The three engines of the merge on a real store, without a server. The merge itself is the product's code. A request
 * for records or zones needs a table or a host, so its rows are put together here, from the functions that it uses.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { indexZone, iterateRRsets } from "../../../../src/dns/zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../../../src/dns/zone/records.ts";
import { prepareTransaction } from "../../../../src/features/zones/changes/prepare.ts";
import { buildIndexOfSteeredNames } from "../../../../src/reconciler/compile/steered-owners.ts";
import { overlayRows } from "../../../../src/reconciler/compile/stored-rows.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { putStoredZone, ZONES_SCOPE } from "../../../../src/reconciler/desired/stored-zone-rows.ts";
import { createStoredZones } from "../../../../src/reconciler/desired/stored-zones.ts";
import { prepareChange } from "../../../../src/reconciler/resources/prepare.ts";
import { createArena } from "../../../../src/serving/table/arena.ts";
import { createImage } from "../../../../src/serving/table/table-image.ts";
import { isSame } from "../../../../src/state/merge/fields.ts";
import {
  formatZoneExportLine,
  readZoneExportLine,
} from "../../../../src/state/merge/records/export-line.ts";
import { listFileRRsetsAt } from "../../../../src/state/merge/records/zone-file.ts";
import { putStaged } from "../../../../src/state/merge/records/zone-past.ts";
import {
  buildShownSettings,
  inheritPast,
  recordDeletion,
  recordSettingsEdit,
} from "../../../../src/state/merge/settings/zone-row.ts";
import {
  describeSteeringConflicts,
  listOverridden,
  mergeSteering,
  planMergeWrites,
} from "../../../../src/state/merge/steering/merge.ts";
import { readStoredOverrides } from "../../../../src/state/merge/steering/merge-rows.ts";
import { type HistoryEntry, listFormerSets } from "../../../../src/state/store/history-rows.ts";
import { STEERING_SCOPE } from "../../../../src/state/store/steering-rows.ts";
import type { Write } from "../../../../src/state/store/transaction.ts";
import {
  decodeRRset,
  describeBase,
  NO_FILE,
  putFile,
  putRRset,
  putSerial,
  readZoneHead,
  rowKey,
  writesOfNewZone,
  zoneScope,
} from "../../../../src/state/store/zone-rows.ts";
import { findZoneByApex } from "../../../../src/steering/resource/changes.ts";
import { resourceKeyFromText } from "../../../../src/steering/resource/overlay/keys.ts";
import { findValueInView, viewOfFiles } from "../../../../src/steering/resource/overlay/view.ts";
import { lostToRolloutText } from "../../../../src/steering/resource/staged.ts";
import { canonicalText } from "../../../../src/steering/resource/written.ts";
import { decodeApiZoneSettings } from "../../../../src/steering/resource/zone-settings.ts";
import { name, zoneValue } from "../../../support/table/tables.ts";
import { createWorld, loadFiles } from "../../steering/resource/overlay/support.ts";
import {
  chooseVariant,
  type Engine,
  type Files,
  joinFields,
  type Revision,
  splitNumber,
  type Values,
} from "./history.ts";
import type { Store } from "./store.ts";

const mapItems = (items: readonly string[], read: (item: string) => number): Values =>
  Object.fromEntries(items.map((item) => [item, read(item)]));

const findHost = (value: unknown): number =>
  Number(/192\.0\.2\.(\d+)/.exec(JSON.stringify(value ?? null))?.[1] ?? 0);

const showJson = (value: Buffer): string => canonicalText(JSON.parse(String(value)));

const APEX = "example.org.";
const SCOPE = zoneScope(APEX);
const HOSTS = { host1: 1, host2: 1, host3: 1, host4: 0, host5: 0, host6: 0 };
const TTLS = [60, 77];

/** Null: the zone has no file, and belongs to the API. */
type ZoneSource = { readonly line: string; readonly serial: number } | null;

function writeZoneFile(seed: number, { values, source }: Files<ZoneSource>): string {
  const records = Object.entries(values).flatMap(([item, value]) => {
    const [host, isOtherTtl] = splitNumber(chooseVariant(seed), value);
    return value === 0 ? [] : `${item} ${TTLS[Number(isOtherTtl)]} A 192.0.2.${host}\n`;
  });
  const soa = `@ 300 SOA ns.example.net. host ${source?.serial ?? 1} 7200 3600 1209600 300`;
  return `${source?.line ?? ""}${soa}\n@ 300 NS ns.example.net.\n${records.join("")}`;
}

function scanZoneFile(seed: number, files: Files<ZoneSource>) {
  const text = writeZoneFile(seed, files);
  const value = files.source ? zoneValue(APEX, text) : zoneOfRRsets(name(APEX), []);
  return {
    apex: APEX,
    value,
    index: indexZone(value),
    digest: files.source ? hash("sha256", text) : NO_FILE,
    exported: readZoneExportLine(Buffer.from(text)),
    steered: buildIndexOfSteeredNames([]),
  };
}

/** In every third history the zone is created by API. */
export function createRecordEngine(store: Store, seed: number): Engine<ZoneSource> {
  const { reader } = store;
  const variant = chooseVariant(seed);
  const first = { values: HOSTS, source: seed % 3 === 0 ? null : { line: "", serial: 1 } };
  let file = scanZoneFile(seed, first);
  let revision = variant.isCluster ? 1 : undefined;
  let isRollback = false;
  let stagedDigest: string | undefined;

  if (first.source === null) {
    const value = zoneValue(APEX, writeZoneFile(seed, first));
    store.write(writesOfNewZone(APEX, [...iterateRRsets(value, indexZone(value))]), {
      by: "",
      apex: APEX,
    });
  } else {
    const head = { digest: file.digest, serial: 1, revision };
    store.write([putFile(SCOPE, head), putSerial(SCOPE, 1)]);
  }

  /** By item: the RRsets that have changed since the last overlay. It is too slow to follow each change. */
  const changed = new Map<string, RRset | null>();
  const overlay = () => {
    changed.clear();
    const result = overlayRows({ stateFolder: store.folder, revision, isRollback }, file, () => {});
    assert.ok("basis" in result);
    return result;
  };
  let zone = overlay();
  const findRRset = (item: string) =>
    changed.has(item)
      ? changed.get(item)!
      : (listFileRRsetsAt(zone, name(`${item}.${APEX}`))[0] ?? null);

  return {
    first,
    kind: "records",
    read: () =>
      mapItems(Object.keys(HOSTS), (item) => {
        const rrset = findRRset(item);
        return rrset ? joinFields(rrset.rdatas[0]![3]!, rrset.ttl === TTLS[1]) : 0;
      }),
    // As src/features/zones/changes/stored-zone.ts does.
    change(item, to) {
      const [host, isOtherTtl] = splitNumber(variant, to);
      const after = {
        owner: name(`${item}.${APEX}`),
        type: Type.A,
        ttl: to === 0 ? 0 : TTLS[Number(isOtherTtl)]!,
        rdatas: to === 0 ? [] : [Uint8Array.of(192, 0, 2, host)],
      };
      const before = findRRset(item);
      const key = rowKey(after);
      const value = reader.get({ scope: SCOPE, key })?.value;
      const { base, baseTtl } = value ? decodeRRset({ key, value }) : describeBase(before);

      const put = putRRset(SCOPE, { ...after, base, baseTtl });
      const writes = [
        put,
        ...(stagedDigest === undefined
          ? []
          : putStaged(reader, put, stagedDigest, describeBase(before))),
        putSerial(SCOPE, readZoneHead(reader, SCOPE).serial + 1),
      ];
      const sets = listFormerSets({
        removed: before ? [before] : [],
        added: to === 0 ? [] : [after],
      });
      store.write(writes, { by: "", apex: APEX, sets });
      changed.set(item, to === 0 ? null : after);
      return "done";
    },
    export() {
      const from = { digest: file.digest, earlier: file.exported };
      const { serial } = readZoneHead(reader, SCOPE);
      return { line: formatZoneExportLine(reader, SCOPE, store.point(), from), serial };
    },
    canEdit: ({ source }) => source !== null,
    // In a cluster an edit need not raise the serial.
    edit: (source) =>
      source && variant.hasTwoFields ? { ...source, serial: source.serial + 1 } : source,
    stage(files) {
      const { digest } = scanZoneFile(seed, files);
      stagedDigest = digest === file.digest ? undefined : digest;
    },
    load(files, next) {
      [file, revision, stagedDigest] = [scanZoneFile(seed, files), next.revision, undefined];
      isRollback = next.restores !== undefined;
      zone = overlay();
      return zone.overridden;
    },
    settle() {
      if (zone.basis.rebase === undefined) return;
      const context = { store: reader, memory: {}, watch: { read: (visit) => visit(0) } };
      const basis = { ...zone.basis, revision };
      const prepared = prepareTransaction(context as never, { apex: APEX } as never, basis, []);
      assert.ok(prepared.kind === "rebase");
      store.write(prepared.transaction.writes);
      zone = overlay();
    },
    dump: () =>
      store.dump(SCOPE, (value, key) => value.toString(/^(r |serial)/.test(key) ? "hex" : "utf8")),
  };
}

interface ExportMark {
  readonly exportPoint?: string;
}

/** Gives the state of some files. A rollback need not parse them again. */
function createLoader(toPatch: (values: Values) => object) {
  const states = new WeakMap<Values, ReturnType<typeof loadFiles>["state"]>();
  return ({ values, source }: Files<ExportMark>, revision: Revision) => {
    if (!states.has(values)) states.set(values, loadFiles(toPatch(values)).state);
    return {
      ...states.get(values)!,
      ...source,
      ...revision,
      fileDigest: JSON.stringify([values, source]),
    };
  };
}

const RESOURCES = { machine1: 1, machine2: 0, group1: 1, group2: 0, name1: 1, name2: 0 };
const POLICIES = Object.fromEntries(
  [1, 2, 3, 4, 5, 6, 7, 8].map((number) => [`to${number}`, { pool: "spare" }]),
);
/** The value of a pool that exists without its endpoint. */
const EMPTY_POOL = 9;
const ROLLOUT_WORDS = lostToRolloutText("\n").split("\n");
const isLostToRollout = (line: string) => ROLLOUT_WORDS.every((words) => line.includes(words));
const EMPTY_TABLE = createImage(createArena(new Uint8Array(2 ** 26)));
const NO_TABLE = { control: new Int32Array(64), table: null };

function findResourceKey(item: string) {
  if (item.startsWith("machine")) return resourceKeyFromText(`endpoints spare ${item}`);
  return resourceKeyFromText(
    item.startsWith("group") ? `pools  ${item}` : `names ${APEX} ${item}.${APEX}`,
  );
}

function writeResource(seed: number, item: string, value: number): unknown {
  if (value === 0) return null;
  if (item.startsWith("name")) return `to${value}`;
  if (value === EMPTY_POOL) return { endpoints: {} };

  const [host, isHeavy] = splitNumber(chooseVariant(seed), value);
  const endpoint = { pop: "fra", v4: `192.0.2.${host}`, ...(isHeavy && { weight: 7 }) };
  return item.startsWith("group") ? { endpoints: { a: endpoint } } : endpoint;
}

function readResource(item: string, value: unknown): number {
  if (value === null) return 0;
  const text = JSON.stringify(value);
  if (item.startsWith("name")) return Number(/to(\d)/.exec(text)![1]);
  return joinFields(findHost(value), text.includes("weight")) || EMPTY_POOL;
}

/** Like `createSteeringEngine`, but the first request after new files comes before their merge is stored. */
export function createHastySteeringEngine(store: Store, seed: number): Engine<ExportMark> {
  const engine = createSteeringEngine(store, seed);
  const afterSettling =
    (step) =>
    (...args) => {
      engine.settle();
      return step(...args);
    };
  const [load, stage] = [afterSettling(engine.load), afterSettling(engine.stage)];
  return { ...engine, load, stage, export: afterSettling(engine.export), settle() {} };
}

/** Its items are endpoints, pools with one endpoint, and steered names. */
export function createSteeringEngine(store: Store, seed: number): Engine<ExportMark> {
  const items = Object.keys(RESOURCES);
  const loadState = createLoader((values) => {
    const write = (kind: string) =>
      Object.fromEntries(
        items
          .filter((item) => item.startsWith(kind))
          .map((item) => [item, writeResource(seed, item, values[item]!)]),
      );
    return {
      maps: { world: { networks: null } },
      pools: { edge: null, spare: { endpoints: write("machine") }, ...write("group") },
      policies: { web: null, ...POLICIES },
      zones: { "example.org": { steer: { www: null, ...write("name") } } },
    };
  });
  const { context } = createWorld();
  const core = createCore();
  const first = { values: RESOURCES, source: {} };
  let files = viewOfFiles(loadState(first, chooseVariant(seed).isCluster ? { revision: 1 } : {}));
  let staged: typeof files | null = null;
  let overrides = readStoredOverrides(store.reader);

  const mergeNow = () => mergeSteering(files, overrides, context, store.reader);
  let merged = mergeNow();
  const commit = (writes: readonly Write[], ...history: HistoryEntry[]): void => {
    if (writes.length === 0) return;
    store.write(writes, ...history);
    overrides = readStoredOverrides(store.reader);
    merged = mergeNow();
  };

  return {
    first,
    kind: "steering",
    read: () =>
      mapItems(items, (item) =>
        readResource(item, findValueInView(merged.view, findResourceKey(item))),
      ),
    change(item, to) {
      let key = findResourceKey(item);
      let value = writeResource(seed, item, to);
      if (key.kind === "pools" && to > 0 && findValueInView(merged.view, key) !== null)
        [key, value] = [resourceKeyFromText(`endpoints ${item} a`), value!["endpoints"].a];

      const { revision } = files.state;
      const rollout = staged && {
        revision: staged.state.revision!,
        files: staged,
        readView: () => mergeSteering(staged!, overrides, context, store.reader).view,
      };
      const present = {
        merged,
        overrides,
        revision,
        staged: rollout,
        context,
        core,
        reader: store.reader,
      };
      const prepared = prepareChange(
        { ...present, memory: NO_TABLE as never, image: EMPTY_TABLE, variantsMax: 1000 },
        [{ ...key, value }],
        { force: true },
      );
      if ("refusal" in prepared) return "refused";

      const [former, inFiles] = [findValueInView(merged.view, key), findValueInView(files, key)];
      const resources = [
        { ...key, value: former, etag: null, ...(!isSame(inFiles, former) && { inFiles }) },
      ];
      commit(prepared.writes, { by: "", resources });
      return prepared.warnings.some(isLostToRollout) ? "warned" : "done";
    },
    export: () => ({ exportPoint: store.point() }),
    canEdit: () => true,
    edit: (source) => source,
    stage(next, revision) {
      staged = viewOfFiles(loadState(next, revision));
    },
    load(next, revision) {
      [files, staged] = [viewOfFiles(loadState(next, revision)), null];
      merged = mergeNow();
      return [...listOverridden(merged), ...describeSteeringConflicts(merged)];
    },
    settle: () => commit(planMergeWrites(overrides, merged)),
    dump: () =>
      [STEERING_SCOPE, "steering-past"].map((scope) => store.dump(scope, showJson)).join("\n"),
  };
}

const CUSTOMERS = { customer1: 0, customer2: 0, customer3: 0, customer4: 0, customer5: 0 };
const toApex = (item: string): string => `${item}.test.`;

function writeSettings(seed: number, value: number) {
  const [host, isStrict] = splitNumber(chooseVariant(seed), value);
  return { allowTransfer: [`192.0.2.${host}`], ...(isStrict && { strict: true }) };
}

/** Its items are zones that the API creates. Their settings are the value. */
export function createSettingsEngine(store: Store, seed: number): Engine<ExportMark> {
  const variant = chooseVariant(seed);
  const items = Object.keys(CUSTOMERS);
  const loadState = createLoader((values) => {
    const zones = items
      .filter((item) => values[item]! > 0)
      .map((item) => [toApex(item), { file: item, ...writeSettings(seed, values[item]!) }]);
    const steering = { pops: null, maps: null, pools: null, policies: null };
    return { ...steering, zones: { "example.org": { steer: null }, ...Object.fromEntries(zones) } };
  });
  const zones = createStoredZones({
    reader: () => store.reader,
    stateFolder: store.folder,
    log: { error: assert.fail } as never,
    served: () => [],
  });
  const first = { values: CUSTOMERS, source: {} };
  let files = loadState(first, variant.isCluster ? { revision: 1 } : {});

  const listMergeWrites = () => zones.listMergeWrites(() => true);
  const findZone = (item: string) => findZoneByApex(zones.extend(files), toApex(item));
  const commit = (writes: readonly Write[], ...history: HistoryEntry[]): void => {
    const { version } = store.reader.head();
    store.write(writes, ...history);
    zones.take(store.reader.changes(version, 100));
    zones.extend(files);
  };

  return {
    first,
    kind: "settings",
    read: () =>
      mapItems(items, (item) => {
        const zone = findZone(item);
        return zone ? joinFields(findHost(zone.transfer.allowTransfer), !!zone.strict) : 0;
      }),
    // As src/features/zones/resource-changes.ts does.
    change(item, to) {
      const [apex, zone] = [toApex(item), findZone(item)];
      const before = zones.rowOf(apex);
      if (zone && !zone.isFromApi && !before?.exported) return "refused";

      const shown =
        zone &&
        (before!.exported ? buildShownSettings(files, zone, before!.exported) : before!.settings);
      const settings = writeSettings(seed, to);
      const makeRow = () => {
        if (to === 0) return { settings: null, ...recordDeletion(before) };
        if (!zone) return { settings, ...inheritPast(before) };
        if (zone.isFromApi) return { ...before, settings, ...inheritPast(before) };
        const inFiles = findZoneByApex(files, apex)!;
        const exported = recordSettingsEdit(files, inFiles, before!.exported!, [shown!, settings]);
        return { ...before!, exported, ...inheritPast(before) };
      };
      const after = to > 0 && {
        apex,
        file: "",
        steered: [],
        ...decodeApiZoneSettings(settings, files),
      };
      const put = putStoredZone(apex, { ...makeRow(), attributes: {} });
      const warnings = after ? zones.lostToRollout({ before: zone, after, writes: [put] }) : [];

      const properties = shown ? { settings: shown, attributes: {} } : null;
      const former = { properties, tag: after ? "tag" : null, serial: 1 };
      commit([...listMergeWrites(), put], { by: "", apex, zone: former });
      return warnings.some(isLostToRollout) ? "warned" : "done";
    },
    export: () => ({ exportPoint: store.point() }),
    // The model does not know zones that are written into the files by hand.
    canEdit: ({ values }, item) => values[item]! > 0 || variant.hasTwoFields,
    edit: (source) => source,
    stage: (next, revision) => zones.stage(loadState(next, revision)),
    load(next, revision) {
      const state = loadState(next, revision);
      const { overridden } = zones.preview(state);
      files = state;
      zones.stage(null);
      return overridden;
    },
    settle: () => commit(listMergeWrites()),
    dump: () => [ZONES_SCOPE, "zones-past"].map((scope) => store.dump(scope, showJson)).join("\n"),
  };
}
