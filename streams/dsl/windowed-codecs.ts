// core: codecs for the keys of windowed tables.
import { asBuffer } from "../../base/as-buffer.ts";
import { type BoundCodec, type Codec, withRecipe } from "../../client/core.ts";
import type { Windowed } from "../operators/windows.ts";
import type { AnyCodec } from "../topology/operator.ts";

function requireBuffer(bytes: Uint8Array | null, minLength: number, name: string): Buffer {
  if (bytes === null || bytes.length < minLength) throw new Error(`it is not ${name}`);
  return asBuffer(bytes);
}

function withTimes(key: Uint8Array | null, times: readonly number[]): Uint8Array {
  const bytes = Buffer.alloc((key?.length ?? 0) + 8 * times.length);
  if (key !== null) bytes.set(key);
  let at = key?.length ?? 0;
  for (const time of times) at = bytes.writeBigInt64BE(BigInt(time), at);
  return bytes;
}

/** Lets producers and consumers use a windowed key that has a schema. `timeBytes` follow the inner key. */
function withInnerBind<Key>(
  codec: Codec<Windowed<Key>>,
  key: AnyCodec,
  wrap: (inner: AnyCodec) => AnyCodec,
  timeBytes: number,
): Codec<Windowed<Key>> {
  if (key.bind === undefined) return codec;
  const bind: AnyCodec["bind"] = (binding): BoundCodec<unknown> => {
    const inner = key.bind!(binding);
    const { encode, decode } = wrap(inner);
    const encodeEarly: BoundCodec<unknown>["encodeEarly"] = (given) => {
      const { key: innerKey, start, end } = given as Windowed<unknown>;
      const early = inner.encodeEarly!(innerKey);
      const framed = (bytes: Uint8Array | null): Uint8Array | null =>
        wrap({ name: inner.name, encode: () => bytes, decode: () => null }).encode({ key: null, start, end });
      return { draft: framed(early.draft), finish: () => framed(early.finish()) };
    };
    return {
      name: codec.name,
      readyToEncode: () => inner.readyToEncode(),
      encode,
      ...(inner.encodeEarly && { encodeEarly }),
      readyToDecode: (bytes, headers) => inner.readyToDecode(bytes?.subarray(0, -timeBytes) ?? null, headers),
      decode: (bytes, headers) =>
        headers === undefined || headers.length === 0
          ? decode(bytes)
          : wrap({ ...codec, decode: (given) => inner.decode(given, headers) }).decode(bytes),
    };
  };
  return { ...codec, bind } as Codec<Windowed<Key>>;
}

/**
 * Writes the keys of tumbling and hopping windows as Kafka's TimeWindowedSerializer does: the key, then the
 * start of the window. The end is not written; it is restored from `sizeMs`.
 *
 * @example
 * const perMinute = topic("per-minute", { key: timeWindowed(string(), 60_000), value: int64() });
 */
export function timeWindowed<Key>(key: Codec<Key>, sizeMs: number): Codec<Windowed<Key>> {
  const name = `a window of ${key.name}`;
  const codec: Codec<Windowed<Key>> = {
    name,
    encode: (windowed) => withTimes(key.encode(windowed.key), [windowed.start]),
    decode: (given) => {
      const bytes = requireBuffer(given, 8, name);
      const start = Number(bytes.readBigInt64BE(bytes.length - 8));
      return { key: key.decode(bytes.subarray(0, -8)), start, end: start + sizeMs };
    },
  };
  const wrap = (inner: AnyCodec): AnyCodec => timeWindowed(inner, sizeMs);
  return withRecipe(withInnerBind(codec, key, wrap, 8), {
    kind: "wrapper",
    id: `windows of ${sizeMs} ms`,
    inner: key,
    wrap,
  });
}

/**
 * Writes windowed keys as Kafka's SessionWindowedSerializer does: the key, then the end and the start of the
 * window. It works for every kind of window.
 *
 * @example
 * const visits = topic("visits", { key: sessionWindowed(string()), value: int64() });
 */
export function sessionWindowed<Key>(key: Codec<Key>): Codec<Windowed<Key>> {
  const name = `a session of ${key.name}`;
  const codec: Codec<Windowed<Key>> = {
    name,
    encode: (windowed) => withTimes(key.encode(windowed.key), [windowed.end, windowed.start]),
    decode: (given) => {
      const bytes = requireBuffer(given, 16, name);
      const at = bytes.length - 16;
      const end = Number(bytes.readBigInt64BE(at));
      return { key: key.decode(bytes.subarray(0, at)), start: Number(bytes.readBigInt64BE(at + 8)), end };
    },
  };
  return withRecipe(withInnerBind(codec, key, sessionWindowed, 16), {
    kind: "wrapper",
    id: "sessions",
    inner: key,
    wrap: sessionWindowed,
  });
}

/** The codec of windowed keys in stores and internal topics. */
export function anyWindowed(key: AnyCodec): AnyCodec {
  return sessionWindowed(key) as AnyCodec;
}
