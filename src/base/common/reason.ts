// SPDX-License-Identifier: Apache-2.0
/**
 * Turns an error of the operating system into a text for the operator, and recognises errors that
 * are worth a retry.
 *
 * The original messages (`EISDIR: illegal operation on a directory, rename 'a' -> 'b'`) name system
 * calls and codes, which do not help the author of a zone. The file name is reported separately
 * anyway.
 */

const REASONS: Readonly<Record<string, string>> = {
  EACCES: "permission denied",
  EPERM: "permission denied",
  EAGAIN: "temporarily unavailable",
  EBUSY: "it is used by another program",
  EEXIST: "a file or folder of that name already exists",
  EINVAL: "the system does not accept this name or size",
  EIO: "input or output error of the device",
  EISDIR: "a folder, not a file",
  ELOOP: "symbolic links form a loop",
  EMFILE: "too many files are open",
  ENAMETOOLONG: "the name is too long",
  ENFILE: "too many files are open",
  ENODEV: "no such device",
  ENOENT: "no such file or folder",
  ENOSPC: "no space left on the device",
  ENOTDIR: "not a folder",
  ENOTEMPTY: "the folder is not empty",
  ENXIO: "the other end is closed",
  ETXTBSY: "a program still has it open for writing",
  EDQUOT: "the disk quota is exceeded",
  EFBIG: "the file would exceed the maximum size",
  EROFS: "the file system is read-only",
};

/**
 * Describes a code such as `ENOENT` in words. For an unknown code it returns the error's own
 * message.
 */
export function reasonOf(error: unknown): string {
  // If all addresses of a host name fail, Node.js gives their errors, and no message of its own.
  if (error instanceof AggregateError && error.message === "") {
    return error.errors.map(reasonOf).join(", ");
  }

  const { code = "", message } = (error ?? {}) as { code?: unknown; message?: string };
  // rmSync gives no code for a read-only file system, only the words of the C library.
  if (message?.includes("Read-only file system")) return REASONS["EROFS"]!;
  return REASONS[String(code)] ?? message ?? String(error);
}

/** Why a socket cannot listen on `port`, and what to do about it. */
export function explainListenFailure(error: unknown, port: number): string {
  const { code, message } = error as { code?: string; message: string };
  switch (code) {
    case "EADDRINUSE":
      return `another program uses this address; stop it (\`ss -lntup sport :${port}\` names it), or listen elsewhere`;
    case "EACCES":
      return "permission denied; ports below 1024 need CAP_NET_BIND_SERVICE: grant it (AmbientCapabilities= in systemd), or use a higher port";
    case "EADDRNOTAVAIL":
      return "this machine does not have the address";
    default:
      return message;
  }
}

/** The delay between a transient failure and the next attempt. */
export const TRANSIENT_RETRY_MS = 2000;
/** The code of a file that may be half written. */
export const BEING_WRITTEN = "ETXTBSY";
const TRANSIENT_CODES = ["EMFILE", "ENFILE", "ENOMEM", "EIO", BEING_WRITTEN];
/** The texts of transient failures. Libraries report the code, and this program its own words. */
const TRANSIENT_TEXTS = [
  "EMFILE",
  "ENFILE",
  "ENOMEM",
  ...TRANSIENT_CODES.flatMap((code) => REASONS[code] ?? []),
];

/** Whether a failure with this system code may go away without any change of the file. */
export const isTransientCode = (code: unknown): boolean => TRANSIENT_CODES.includes(String(code));

/** The same for the detail of a finding, which keeps the words of `reasonOf`, but not the code. */
export function isTransient(reason: string): boolean {
  return TRANSIENT_TEXTS.some((words) => reason.includes(words));
}
