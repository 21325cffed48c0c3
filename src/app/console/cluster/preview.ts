// SPDX-License-Identifier: Apache-2.0
/**
 * A hook that fetches the preview of a rollback or promotion. It fetches once, and again only on
 * `read`. A preview is not polled, because it is costly and must not change unnoticed before the
 * user confirms it.
 */

import { useEffect, useState } from "preact/hooks";
import type { ApiCall } from "../../../base/common/api.ts";
import { request } from "../data/client.ts";
import { useAction } from "../parts/form.tsx";

export function usePreview<T>(call: ApiCall<T> | null) {
  const [data, setData] = useState<T>();
  const { run, error } = useAction();
  const read = (): void => {
    if (call === null) return;
    setData(undefined);
    run(async () => setData((await request(call, { isCostly: true })).data));
  };

  useEffect(read, [call?.path]);
  return { data, error, answer: undefined, isOutdated: false, read };
}
