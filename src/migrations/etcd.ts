// SPDX-License-Identifier: Apache-2.0
/**
 * Moves a cluster's data in etcd from the keys of protocol 1, which are directly below the prefix, to
 * those of the present protocol.
 *
 *   wait    until most servers are upgraded; the others make changes meanwhile
 *   fence   the old state key gets a value that no server can decode. Each change of revisions,
 *           drains or the store first reads that key and then compares it, so none succeeds any more
 *   copy    the new state key comes last, so the next attempt repeats an interrupted copy
 *
 * The old keys stay, for a return to the old release.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { makeFolder } from "../base/system/folder.ts";
import { type EtcdPut, keyAfter } from "../cluster/etcd/client.ts";
import { type MoveData, type MoveOptions, protocolPrefix } from "../cluster/etcd/gate.ts";
import { FENCE, isRemoved, stateKey } from "../cluster/etcd/state-copy.ts";
import { createEtcdApplier } from "../cluster/store/etcd-applier.ts";
import { storeKeys } from "../cluster/store/etcd-keys.ts";
import { startFromFile } from "../cluster/store/etcd-snapshot.ts";
import { NOTHING_SAVED, type SavedCluster } from "../state/revision/changes.ts";
import { storeRows } from "./stores.ts";

const OLD_PROTOCOL = 1;
/** Longer than a running server is missing from etcd after a short failure. */
const ABSENCE_MS = 15_000;
const LOCK_SECS = 10;
/** A value has about 256 KiB at most. etcd accepts 1.5 MiB and 128 operations in a request. */
const KEYS_AT_ONCE = 64;
const REQUEST_SIZE = 1024 * 1024;

/** Since when more servers are upgraded than run the old protocol; infinite while they are not. */
let outnumberedAtMs = Number.POSITIVE_INFINITY;

export const moveEtcdData: MoveData = async (options) => {
  const { client, prefix, log } = options;
  const [old] = (await client.get(stateKey(prefix))).keys;
  const isFenced = old?.value[0] === FENCE[0];

  if (!isFenced) {
    const value = old?.value ?? encode(NOTHING_SAVED);
    const awaited = await listAwaitedServers(options, decode(value) as SavedCluster);
    if (awaited.length > 0) return awaited.map((name) => ({ name, protocol: OLD_PROTOCOL }));

    const compare = { key: stateKey(prefix), modified: old?.modified ?? 0 };
    const puts = [
      { key: stateKey(prefix), value: FENCE },
      { key: `${prefix}/last-state`, value },
    ];
    if (!(await client.change({ compare, puts }))) return moveEtcdData(options);
  }

  // The servers of a new cluster have nothing to copy, and need not wait for each other.
  if ((await listNames(options, `${prefix}/shared/servers/`)).length === 0) await copyData(options);
  else {
    await withLock(options, () => copyData(options));
    log.info({ prefix: protocolPrefix(prefix) }, "the data in etcd was moved");
  }
  return [];
};

/** Announces this server as upgraded. Returns the others, unless the upgraded ones have a majority. */
async function listAwaitedServers(options: MoveOptions, state: SavedCluster): Promise<string[]> {
  const { name, client, prefix } = options;
  const upgradedPrefix = `${protocolPrefix(prefix)}/upgraded/`;
  const key = `${upgradedPrefix}${name}`;
  await client.change({ compare: { key, modified: 0 }, puts: [{ key, value: new Uint8Array() }] });

  const listOthers = async (below: string, except: readonly string[] = []) =>
    (await listNames(options, below)).filter(
      (server) => server !== name && !except.includes(server) && !isRemoved(state, server),
    );
  const running = await listOthers(`${prefix}/shared/alive/`);
  // A server may have returned to the old release.
  const upgraded = [name, ...(await listOthers(upgradedPrefix, running))];
  const others = await listOthers(`${prefix}/shared/servers/`, upgraded);

  // Servers that are gone for good must not prevent the move, since none could be removed any more.
  const nowMs = performance.now();
  outnumberedAtMs =
    upgraded.length > running.length ? Math.min(outnumberedAtMs, nowMs) : Number.POSITIVE_INFINITY;
  const hasMajority = upgraded.length > others.length || nowMs - outnumberedAtMs > ABSENCE_MS;
  return hasMajority ? [] : others;
}

async function listNames({ client }: MoveOptions, prefix: string): Promise<string[]> {
  return (await client.list(prefix, true)).keys.map(({ key }) => key.slice(prefix.length));
}

/** The copy is safe without the lock, but each further one would take as much space in etcd. */
async function withLock({ client, prefix }: MoveOptions, work: () => Promise<void>): Promise<void> {
  const key = `${protocolPrefix(prefix)}/moving`;
  const lease = await client.grant(LOCK_SECS);
  const timer = setInterval(() => client.keepAlive(lease).catch(() => {}), LOCK_SECS * 300);
  try {
    const puts = [{ key, value: new Uint8Array(), lease }];
    if (!(await client.change({ compare: { key, modified: 0 }, puts })))
      throw new Error("another server is moving the data in etcd: try again in a moment");
    await work();
  } finally {
    clearInterval(timer);
    await client.revoke(lease).catch(() => {});
  }
}

async function copyData(options: MoveOptions): Promise<void> {
  const { client, prefix } = options;
  const newPrefix = protocolPrefix(prefix);

  for (const folder of ["files", "keys"]) await copyFolder(options, folder);
  // The value tells `azimuth fleet` that the server has not been upgraded.
  await copyFolder(options, "shared/servers", encode(OLD_PROTOCOL));
  await copyStore(options);

  const [last] = (await client.get(`${prefix}/last-state`)).keys;
  const value = last?.value ?? encode(NOTHING_SAVED);
  await putUnlessMoved(options, [{ key: stateKey(newPrefix), value }]);
}

/** Copies the keys below a folder, with their own values or with `newValue`. */
async function copyFolder(options: MoveOptions, folder: string, newValue?: Uint8Array) {
  const { client, prefix, signal } = options;
  const root = `${prefix}/${folder}/`;

  for (let from = root; ; ) {
    signal.throwIfAborted();
    const page = await client.range(from, keyAfter(root), KEYS_AT_ONCE);
    if (page.length === 0) return;

    let puts: EtcdPut[] = [];
    let size = 0;
    for (const { key, value } of page) {
      if (size + value.length > REQUEST_SIZE) {
        await putUnlessMoved(options, puts);
        [puts, size] = [[], 0];
      }
      puts.push({
        key: protocolPrefix(prefix) + key.slice(prefix.length),
        value: newValue ?? value,
      });
      size += value.length;
    }
    await putUnlessMoved(options, puts);
    from = `${page.at(-1)!.key}\0`;
  }
}

function putUnlessMoved({ client, prefix }: MoveOptions, puts: readonly EtcdPut[]) {
  return client.change({ compare: { key: stateKey(protocolPrefix(prefix)), modified: 0 }, puts });
}

/**
 * Builds the old store in a file, converts it, and uploads it as a snapshot. It keeps its history and
 * position, so each server recognises its own copy, which was converted in the same way.
 */
async function copyStore(options: MoveOptions): Promise<void> {
  const { client, prefix, storeFile, log, signal } = options;
  const keys = storeKeys(protocolPrefix(prefix));
  const stateFolder = join(options.stateFolder, "cluster/move");
  const removeFolder = (): void => rmSync(stateFolder, { recursive: true, force: true });

  const withFile = async <T>(work: (file: MoveOptions["storeFile"]) => Promise<T>): Promise<T> => {
    const file = storeFile.openOther(stateFolder);
    return work(file).finally(file.close);
  };

  const hasTip = async (key: string) => (await client.get(key)).keys.length > 0;
  if (!(await hasTip(storeKeys(prefix).tip)) || (await hasTip(keys.tip))) return;

  removeFolder();
  makeFolder(join(stateFolder, "cluster"), 0o700);
  try {
    const tip = await withFile(async (file) => {
      const applier = createEtcdApplier({
        client,
        keys: storeKeys(prefix),
        file,
        stateFolder,
        log,
        signal,
        onResults() {},
        onReplaced() {},
        leaveFork: () => Promise.reject(new Error("etcd was restored while its data was moved")),
      });
      await applier.catchUp();
      return applier.end()!.tip;
    });

    const warn = (text: string): void => log.warn(text);
    await storeRows.run({ folder: stateFolder, stateFolder, configFile: "", warn });
    await withFile((file) =>
      startFromFile({ client, keys, file, signal }, tip, { key: keys.tip, modified: 0 }),
    );
  } finally {
    removeFolder();
  }
}
