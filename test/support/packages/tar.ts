// SPDX-License-Identifier: Apache-2.0
/** Writes tar archives (POSIX ustar) with correct checksums, also such as no library would write. */

export interface TarMember {
  readonly name: string;
  readonly content?: Uint8Array;
  /** The type flag; a file unless given. */
  readonly type?: string;
  /** The text of the size field; that of the content unless given. */
  readonly size?: string;
}

export function tarArchive(...members: readonly TarMember[]): Buffer {
  const parts = members.flatMap(({ name, content = Buffer.alloc(0), type = "0", size }) => {
    const head = Buffer.alloc(512);
    head.write(name);
    head.write(size ?? content.length.toString(8).padStart(11, "0"), 124, 12, "latin1");
    head.write(`${" ".repeat(8)}${type}`, 148);
    head.write("ustar\u000000", 257);
    const sum = head.reduce((all, octet) => all + octet, 0);
    head.write(`${sum.toString(8).padStart(6, "0")}\0`, 148);
    return [head, content, Buffer.alloc((512 - (content.length % 512)) % 512)];
  });
  return Buffer.concat([...parts, Buffer.alloc(1024)]);
}
