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
import { isRunning, readBootId } from "../../base/system/running.ts";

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

/**
 * Resolves to null if the machine has the address, even if it is in use, or else to the system's
 * error.
 */
export function findMissingAddressError(address: ListenAddress): Promise<Error | null> {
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

export function refuseAddress(
  { host, port }: ListenAddress,
  transport: string,
  error: Error,
): never {
  const where = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
  const reason = explainListenFailure(error, port);
  throw new Error(`cannot listen on ${where} (${transport}): ${reason}`, { cause: error });
}

/** The lock file in the state folder. */
export const CLAIM_NAME = "azimuth.pid";

const RELEASE_POLL_MS = 50;
/**
 * The longest wait for a killed server to end completely. It counts as ended when its first thread
 * has, but its sockets stay open until the last one has, which takes a moment on a busy machine.
 */
const ENDING_MS = 3000;
const ENDING_POLL_MS = 5;

/**
 * Locks a state folder for this process, and returns the function that releases it. If another
 * server uses the folder, it rejects with a message that names that process. `socketName` is the
 * control socket, or null if this process may be listening there itself.
 */
export async function claimFolder(folder: string, socketName: string | null): Promise<() => void> {
  // Whether a server listens on the control socket. That also reveals one in another container.
  const isServed = async () => socketName !== null && (await isListening(join(folder, socketName)));
  const file = join(folder, CLAIM_NAME);
  const ownClaim = `${process.pid} ${readProcessIdentity(process.pid)}\n`;

  try {
    for (let tries = 0; ; tries += 1) {
      try {
        writeFileSync(file, ownClaim, { flag: "wx", mode: 0o640 });
        break;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EEXIST" || tries >= 3) throw error;
      }

      const pid = findLivingOwner(file);
      if (pid !== null) throw createTakenError(folder, `process ${pid}`);
      await waitForProcessEnd(Number(readOrEmpty(file).split(" ", 1)[0]));
      rmSync(file, { force: true });
    }
  } catch (error) {
    if (error instanceof FolderTakenError) throw error;
    // The lock could not be written. A full disk may have left an empty file.
    if (readOrEmpty(file) === "") removeQuietly(file);
    if (await isServed()) throw createTakenError(folder, INVISIBLE_HOLDER);
    throw new Unwritable(`cannot write into the state folder ${folder}: ${reasonOf(error)}`);
  }

  const release = (): void => {
    if (readOrEmpty(file) === ownClaim) removeQuietly(file);
  };

  if (await isServed()) {
    release();
    throw createTakenError(folder, INVISIBLE_HOLDER);
  }
  return release;
}

async function waitForProcessEnd(pid: number): Promise<void> {
  const deadline = performance.now() + ENDING_MS;
  while (isEnding(pid) && performance.now() < deadline) await pause(ENDING_POLL_MS);
}

/** Whether the first thread of a process has ended while others are still running. */
function isEnding(pid: number): boolean {
  const status = readOrEmpty(`/proc/${pid}/status`);
  return /^State:\tZ/m.test(status) && Number(/^Threads:\t(\d+)/m.exec(status)?.[1]) > 1;
}

const INVISIBLE_HOLDER = "a process outside this container or namespace";

/**
 * Returns the process id of the server that has locked a folder, or null if none is visible from
 * here.
 */
export function findServerPid(folder: string): number | null {
  return findLivingOwner(join(folder, CLAIM_NAME));
}

/** Waits until no server holds a folder. Returns false after `patienceMs`. */
export async function untilReleased(folder: string, patienceMs: number): Promise<boolean> {
  const deadline = Date.now() + patienceMs;
  // The wait ends when the lock file is gone, or when its owner was visible and has died. A server
  // in another container is invisible, so then only the removal of the file counts.
  const isVisible = findServerPid(folder) !== null;
  while (existsSync(join(folder, CLAIM_NAME)) && !(isVisible && findServerPid(folder) === null)) {
    if (Date.now() > deadline) return false;
    await pause(RELEASE_POLL_MS);
  }
  return true;
}

class FolderTakenError extends Error {}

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

function createTakenError(folder: string, holder: string): FolderTakenError {
  return new FolderTakenError(`another server uses the state folder ${folder}: ${holder}`);
}

/**
 * Returns the process id in the lock file if that process is still running, or null for a stale
 * lock.
 */
function findLivingOwner(file: string): number | null {
  const [pidText = "", identity = ""] = readOrEmpty(file).trim().split(" ");
  const pid = Number(pidText);
  if (!Number.isSafeInteger(pid) || pid <= 0 || !isRunning(pid)) return null;

  const currentIdentity = readProcessIdentity(pid);
  if (identity === currentIdentity) return pid;

  // An identity is `boot id/start time`. In a system container, a shell sees the boot id of the
  // container, and a service that of the host. So the same start time is enough, if the process is
  // another one and the file was written since the boot.
  const isSameStart =
    currentIdentity !== "" && identity.split("/")[1] === currentIdentity.split("/")[1];
  return isSameStart && pid !== process.pid && isWrittenSinceBoot(file) ? pid : null;
}

function isWrittenSinceBoot(file: string): boolean {
  const writtenMs = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return writtenMs > Date.now() - uptime() * 1000;
}

/**
 * Returns the boot id and start time of a process, which together are unique. Returns "" if the
 * system does not provide them, or for a zombie.
 */
function readProcessIdentity(pid: number): string {
  // The name in parentheses may contain anything. The start time is the 20th field after it.
  const stat = readOrEmpty(`/proc/${pid}/stat`);
  const words = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const start = words[0] === "Z" ? "" : (words[19] ?? "");
  return start === "" ? "" : `${readBootId()}/${start}`;
}

function readOrEmpty(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}

function isListening(socketPath: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(socketPath);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    // Other errors surface when the socket is bound.
    socket.once("error", () => resolve(false));
  });
}

/** The space that the small files of the state folder need together. */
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
