// SPDX-License-Identifier: Apache-2.0
/**
 * Lets systemd keep the sockets and XDP links open while no server runs (FileDescriptorStoreMax= in
 * systemd.service(5)). Queries then wait in the sockets for the next server instead of being lost.
 *
 * systemd promises no order of the descriptors, but the system numbers the sockets of an address,
 * and node.udp.spread relies on these numbers. So a manifest, a file in memory, is stored with
 * them, and lists what each one is.
 *
 * Invariants
 *   F1  The store has only sockets that a thread reads. Any other one would get its part of the queries
 *       and never answer them.
 *   F2  All descriptors have one name, so one notice empties the store.
 */
import { closeSync, fstatSync, readFileSync, readSync, writeFileSync } from "node:fs";
import { reasonOf } from "../../../base/common/reason.ts";
import type { NativeAddon } from "../../../runtime/dataplane/native-addon.ts";
import type { OpenSocket, XdpLink } from "../../../runtime/dataplane/threads.ts";
import { listLinkDescriptors } from "../../../runtime/dataplane/xdp/dispatcher.ts";
import { createNotifier, type Environment } from "../notify.ts";

const NAME = "azimuth";
/** The first descriptor that systemd passes (sd_listen_fds(3)). */
const FIRST_DESCRIPTOR = 3;
/** Linux takes 253 in one message. */
const DESCRIPTORS_PER_MESSAGE = 250;

/** The descriptors that pass from one server to the next. */
export interface Descriptors {
  readonly sockets: readonly OpenSocket[];
  readonly links: readonly XdpLink[];
}

export interface Stored extends Descriptors {
  /** The settings that the sockets were opened with, as text. */
  readonly tuning: string;
}

/** The content of the file. Another version may read it, so members are only ever added. */
interface Manifest extends Stored {
  /** The identity of each descriptor, by the number that it had in the writer. */
  readonly identities: Readonly<Record<number, string>>;
}

export interface DescriptorStore {
  /** Stores the descriptors that `list` returns, at once and at each `update`. */
  follow(list: () => Stored): void;
  update(): void;
  /**
   * Stops the updates, and leaves the store as it is for the next server: the threads are about to
   * close their copies. Call `flushNotices` before they do.
   */
  leave(): void;
  /** Stores exactly these descriptors. Without the native addon it can only empty the store. */
  replace(stored: Stored): Promise<void>;
}

/** Does nothing for a program that systemd has not started. */
export function connectDescriptorStore(
  env: Environment,
  onError: (text: string) => void,
  addon: Pick<NativeAddon, "sendNotice" | "createMemoryFile"> | null,
): DescriptorStore {
  const notify = createNotifier(env, onError, addon);
  let latest: Stored | null = null;
  const replace = async (stored: Stored): Promise<void> => {
    if (!env["NOTIFY_SOCKET"]) return;
    latest = stored;
    // After the next change, a number in a waiting message may be that of another file.
    const isOutdated = () => latest !== stored;
    let sent = notify(["FDSTOREREMOVE=1", `FDNAME=${NAME}`], [], isOutdated);
    if (addon === null) return sent;

    const file = addon.createMemoryFile();
    try {
      writeFileSync(file, JSON.stringify(buildManifest(stored)));
      const descriptors = [file, ...listDescriptorNumbers(stored)];
      for (let offset = 0; offset < descriptors.length; offset += DESCRIPTORS_PER_MESSAGE) {
        const part = descriptors.slice(offset, offset + DESCRIPTORS_PER_MESSAGE);
        // FDPOLL=0 keeps systemd from watching them, and from dropping one that reports an error.
        sent = notify(["FDSTORE=1", `FDNAME=${NAME}`, "FDPOLL=0"], part, isOutdated);
      }
      await sent;
    } catch (error) {
      onError(`systemd cannot keep the sockets for a restart: ${reasonOf(error)}`);
    } finally {
      if (file >= 0) closeSync(file);
    }
  };

  let list: (() => Stored) | null = null;
  const update = (): void => {
    if (list !== null) void replace(list());
  };
  return {
    replace,
    update,
    follow(listDescriptors) {
      list = listDescriptors;
      update();
    },
    leave() {
      list = null;
    },
  };
}

/**
 * Returns the descriptors that systemd has passed to this process, and the numbers of those that
 * cannot be used; null if there are none. The variables are removed, so that no child process takes
 * them for its own.
 */
export function takeStored(
  env: NodeJS.ProcessEnv,
): { readonly stored: Stored; readonly unknown: readonly number[] } | null {
  const names = env["LISTEN_PID"] === String(process.pid) ? (env["LISTEN_FDNAMES"] ?? "") : "";
  for (const name of ["LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"]) delete env[name];
  const passed = names.split(":").flatMap((name, i) => (name === NAME ? FIRST_DESCRIPTOR + i : []));
  if (passed.length === 0) return null;

  const byIdentity = new Map(passed.map((descriptor) => [identify(descriptor), descriptor]));
  // The manifest is the only descriptor that is neither a socket nor an object of BPF.
  const manifest = readManifest(byIdentity.get("file"));
  // The manifest has the numbers of the previous process. Each is mapped by its identity to the
  // number in this one, and an entry whose descriptor was not passed is dropped.
  const { sockets = [], links = [], tuning = "", identities = {} } = manifest ?? {};
  const renumber = (descriptor: number) => byIdentity.get(identities[descriptor] ?? "");
  const stored = { ...mapDescriptors({ sockets, links }, renumber), tuning };

  const known = new Set(listDescriptorNumbers(stored));
  return { stored, unknown: passed.filter((descriptor) => !known.has(descriptor)) };
}

export function listDescriptorNumbers({ sockets, links }: Descriptors): number[] {
  return [...sockets.map(({ descriptor }) => descriptor), ...listLinkDescriptors(links)];
}

/** Gives each descriptor another number. An entry that gets none is dropped. */
export function mapDescriptors(
  { sockets, links }: Descriptors,
  renumber: (descriptor: number) => number | undefined,
): Descriptors {
  const move = <T extends { readonly descriptor: number }>(entry: T): T[] => {
    const descriptor = renumber(entry.descriptor);
    return descriptor === undefined ? [] : [{ ...entry, descriptor }];
  };
  return {
    sockets: sockets.flatMap(move),
    links: links.flatMap(move).map((link) => ({
      ...link,
      dispatcher: link.dispatcher && move(link.dispatcher)[0],
    })),
  };
}

function buildManifest(stored: Stored): Manifest {
  const identities = listDescriptorNumbers(stored).map((descriptor) => [
    descriptor,
    identify(descriptor),
  ]);
  return { ...stored, identities: Object.fromEntries(identities) };
}

/**
 * Returns a text that identifies a descriptor in every process that has it open. All BPF links
 * and maps share one inode, so their id is used.
 */
function identify(descriptor: number): string {
  const stats = fstatSync(descriptor);
  if (stats.isSocket()) return `socket ${stats.ino}`;

  const info = readFileSync(`/proc/self/fdinfo/${descriptor}`, "latin1");
  const [, kind, id] = /^(link|map)_id:\s+(\d+)/m.exec(info) ?? [];
  return id === undefined ? "file" : `${kind} ${id}`;
}

function readManifest(descriptor: number | undefined): Manifest | null {
  if (descriptor === undefined) return null;
  try {
    const octets = Buffer.alloc(fstatSync(descriptor).size);
    // All processes share the position in the file, which is at its end.
    readSync(descriptor, octets, 0, octets.length, 0);
    return JSON.parse(octets.toString()) as Manifest;
  } catch {
    return null;
  }
}
