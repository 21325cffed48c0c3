// SPDX-License-Identifier: Apache-2.0
/**
 * Makes sure that no other server uses the addresses or the state folder.
 *
 * The threads bind with SO_REUSEPORT, which lets two servers of one user share a port, so that each
 * gets half of the queries without an error. A socket without that option cannot bind while another
 * one is open. So such a socket is opened and closed at each address before the first thread
 * starts.
 *
 * A state folder is locked by a file with the id of the process and the time of its start, since
 * ids are reused, and different containers have the same ids. Processes in other containers are
 * invisible, so the server also tries to connect to the control socket.
 */
import { createSocket } from "node:dgram";
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { uptime } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { explainListenFailure, reasonOf } from "../../base/common/reason.ts";
import { hasInterface, type ListenAddress } from "../../base/system/address.ts";
import { isRunning } from "../../base/system/running.ts";

/** Rejects with words for people, which name the address, if one of them cannot be had. */
export async function claimAddresses(
  addresses: readonly ListenAddress[],
  transports: readonly ("UDP" | "TCP")[] = ["UDP", "TCP"],
): Promise<void> {
  for (const address of addresses) {
    // The system finds a free port by itself.
    if (address.port === 0) continue;
    for (const transport of transports) {
      const tried = transport === "UDP" ? tryUdp(address) : tryTcp(address);
      await tried.catch((error) => refuseAddress(address, transport, error));
    }
  }
}

/** Null if the machine has the address, even if it is in use; else the error of the system. */
export function whyMissing(address: ListenAddress): Promise<Error | null> {
  return tryUdp({ ...address, port: 0 }).then(
    () => null,
    (error: NodeJS.ErrnoException) => {
      // An interface that does not exist yet is a missing address too.
      const lacksInterface = hasInterface(address) && ["EINVAL", "ENODEV"].includes(error.code!);
      if (lacksInterface) error.code = "EADDRNOTAVAIL";
      return error.code === "EADDRNOTAVAIL" ? error : null;
    },
  );
}

function tryUdp({ host, port, family }: ListenAddress): Promise<void> {
  const socket = createSocket({
    type: family === 6 ? "udp6" : "udp4",
    ipv6Only: family === 6,
    reuseAddr: false,
  });
  return new Promise((resolve, reject) => {
    socket.once("error", (error) => {
      socket.close();
      reject(error);
    });
    socket.bind({ address: host, port, exclusive: true }, () => socket.close(() => resolve()));
  });
}

function tryTcp({ host, port, family }: ListenAddress): Promise<void> {
  const server = createServer();
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port, ipv6Only: family === 6, exclusive: true }, () =>
      server.close(() => resolve()),
    );
  });
}

/** Throws why an address cannot be had, in words for people. */
export function refuseAddress(
  { host, port }: ListenAddress,
  transport: string,
  error: Error,
): never {
  const where = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
  const reason = explainListenFailure(error, port);
  throw new Error(`cannot listen on ${where} (${transport}): ${reason}`, { cause: error });
}

/** Name of the file in the state folder that says whose it is. */
export const CLAIM_NAME = "azimuth.pid";

const RELEASE_POLL_MS = 50;
/**
 * A killed process counts as ended when its first thread has, but its sockets are open until the last one
 * has, which takes a moment on a busy machine.
 */
const ENDING_MS = 3000;
const ENDING_POLL_MS = 5;

/**
 * Claims a state folder for this process; gives what gives it back. Rejects with words for people,
 * which name the other process, if another server works there. `socketName` is null if this
 * process may listen there itself.
 */
export async function claimFolder(folder: string, socketName: string | null): Promise<() => void> {
  const isServed = async () => socketName !== null && (await answers(join(folder, socketName)));
  const file = join(folder, CLAIM_NAME);
  const mine = `${process.pid} ${identityOf(process.pid)}\n`;
  try {
    for (let tries = 0; ; tries += 1) {
      try {
        writeFileSync(file, mine, { flag: "wx", mode: 0o640 });
        break;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EEXIST" || tries >= 3) throw error;
      }
      const pid = livingOwner(file);
      if (pid !== null) throw taken(folder, `process ${pid}`);
      await untilClosed(Number(readOr(file).split(" ", 1)[0]));
      rmSync(file, { force: true });
    }
  } catch (error) {
    if (error instanceof Taken) throw error;
    // A full disk may have taken the file without its content.
    if (readOr(file) === "") removeQuietly(file);
    if (await isServed()) throw taken(folder, UNSEEN);
    throw new Unwritable(`cannot write into the state folder ${folder}: ${reasonOf(error)}`);
  }
  const release = (): void => {
    if (readOr(file) === mine) removeQuietly(file);
  };
  if (await isServed()) {
    release();
    throw taken(folder, UNSEEN);
  }
  return release;
}

async function untilClosed(pid: number): Promise<void> {
  const deadline = performance.now() + ENDING_MS;
  while (isEnding(pid) && performance.now() < deadline) await pause(ENDING_POLL_MS);
}

/** The first thread has ended, and others have not. */
function isEnding(pid: number): boolean {
  const status = readOr(`/proc/${pid}/status`);
  return /^State:\tZ/m.test(status) && Number(/^Threads:\t(\d+)/m.exec(status)?.[1]) > 1;
}

const UNSEEN = "a process outside this container or namespace";

/** The process of the server that works in a folder, as far as it can be seen from here, or null. */
export function serverIn(folder: string): number | null {
  return livingOwner(join(folder, CLAIM_NAME));
}

/** Waits until no server works in a folder; false if it takes longer than `patienceMs`. */
export async function untilReleased(folder: string, patienceMs: number): Promise<boolean> {
  const deadline = Date.now() + patienceMs;
  // That of another container cannot be seen: there the file alone tells.
  const isSeen = serverIn(folder) !== null;
  while (existsSync(join(folder, CLAIM_NAME)) && !(isSeen && serverIn(folder) === null)) {
    if (Date.now() > deadline) return false;
    await pause(RELEASE_POLL_MS);
  }
  return true;
}

class Taken extends Error {}

/** No other server was found in the folder, but it cannot be claimed. */
export class Unwritable extends Error {}

/** A folder may have become read-only since the file was written. */
function removeQuietly(file: string): void {
  try {
    rmSync(file, { force: true });
  } catch {
    // Leftovers do not block the next start.
  }
}

function taken(folder: string, holder: string): Taken {
  return new Taken(`another server uses the state folder ${folder}: ${holder}`);
}

/** The process that claimed the folder, if it lives; null for what it left behind. */
function livingOwner(file: string): number | null {
  const [first = "", identity = ""] = readOr(file).trim().split(" ");
  const pid = Number(first);
  if (!Number.isSafeInteger(pid) || pid <= 0 || !isRunning(pid)) return null;

  const present = identityOf(pid);
  if (identity === present) return pid;

  // In a system container, a shell sees the boot id of the container, and a service that of the host.
  const isSameStart = present !== "" && identity.split("/")[1] === present.split("/")[1];
  return isSameStart && pid !== process.pid && isWrittenSinceBoot(file) ? pid : null;
}

function isWrittenSinceBoot(file: string): boolean {
  const writtenMs = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return writtenMs > Date.now() - uptime() * 1000;
}

/**
 * Boot and start time of a process: no other one has both. Empty where the system does not say, and for
 * one that has ended and whose parent has not asked for its exit code yet.
 */
function identityOf(pid: number): string {
  // The name in parentheses may hold anything; the start time is the 20th word behind it.
  const stat = readOr(`/proc/${pid}/stat`);
  const words = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const start = words[0] === "Z" ? "" : (words[19] ?? "");
  return start === "" ? "" : `${readOr("/proc/sys/kernel/random/boot_id").trim()}/${start}`;
}

function readOr(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}

function answers(socketPath: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(socketPath);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    // Other errors are found when it is bound.
    socket.once("error", () => resolve(false));
  });
}

/** What the small files of the state folder need together. */
const ROOM_OCTETS = 64 * 1024;

/** For an upgrade. Throws if nothing can be saved in the state folder. */
export function requireRoom(folder: string): void {
  const file = join(folder, "upgrade.tmp");
  try {
    writeFileSync(file, new Uint8Array(ROOM_OCTETS), { mode: 0o600 });
  } catch (error) {
    throw new Error(`the state folder cannot be written: ${reasonOf(error)}`);
  } finally {
    if (existsSync(file)) rmSync(file);
  }
}
