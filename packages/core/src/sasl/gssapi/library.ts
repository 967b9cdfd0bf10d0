/**
 * Bindings to MIT Kerberos (libgssapi_krb5) through koffi. Both are optional and are loaded only when Kerberos is
 * configured. The library acquires, caches and renews tickets.
 *
 * The C API is defined in RFC 2744. gss_acquire_cred_from needs MIT Kerberos 1.11 or later.
 */
import { createRequire } from "node:module";
import { resolve as resolvePath } from "node:path";
import { pathToFileURL } from "node:url";
import type * as koffi from "koffi";
import { workingDirectory } from "../../runtime/index.ts";

type Koffi = typeof koffi;

/** A dependency of Kerberos is missing on this machine. The message explains how to install it. */
export class KerberosMissingError extends Error {
  override readonly name = "KerberosMissingError";
}

const LIBRARIES: Readonly<Record<string, readonly string[]>> = {
  linux: ["libgssapi_krb5.so.2"],
  darwin: ["/opt/homebrew/opt/krb5/lib/libgssapi_krb5.dylib", "/usr/local/opt/krb5/lib/libgssapi_krb5.dylib"],
};
const KRB5 = { linux: "libkrb5.so.3" } as Readonly<Record<string, string>>;

/**
 * Imports koffi from this package's location, or else from the working directory, where an operator may have installed
 * it.
 */
async function importKoffi(): Promise<Koffi> {
  const name = "koffi";
  try {
    const koffiModule = await import(name).catch(
      () => import(pathToFileURL(createRequire(resolvePath("package.json")).resolve(name)).href),
    );
    return koffiModule.default as Koffi;
  } catch (error) {
    throw new KerberosMissingError(
      `Kerberos needs the npm package koffi, which calls the system's library: run npm install koffi in ${workingDirectory() ?? "the working directory"}`,
      { cause: error },
    );
  }
}

/** Loads the library and binds the functions that SASL needs. */
export async function loadLibrary() {
  const ffi = await importKoffi();
  const { struct, pointer, out, inout } = ffi;
  const library = open(ffi, LIBRARIES[process.platform] ?? []);
  const Bytes = struct({ length: "size_t", value: "void *" });
  const Oid = struct({ length: "uint32_t", elements: "void *" });
  const OidSet = struct({ count: "size_t", elements: pointer(Oid) });
  const Setting = struct({ key: "const char *", value: "const char *" });
  const Settings = struct({ count: "uint32_t", elements: pointer(Setting) });
  const [bytes, oid, handle] = [pointer(Bytes), pointer(Oid), "void *"];
  const [number, newHandle, newBytes] = [out(pointer("uint32_t")), out(pointer("void *")), out(pointer(Bytes))];
  const inOutHandle = inout(pointer("void *"));
  /** Binds a GSS-API function. Each one returns the major status and writes the minor status to its first argument. */
  const call = (name: string, ...types: koffi.TypeObject[] | unknown[]) =>
    library.func(name, "uint32_t", [number, ...types] as koffi.TypeObject[]);
  return {
    ffi,
    importName: call("gss_import_name", bytes, oid, newHandle),
    displayName: call("gss_display_name", handle, newBytes, newHandle),
    displayStatus: call("gss_display_status", "uint32_t", "int", handle, inout(pointer("uint32_t")), newBytes),
    acquire: call(
      "gss_acquire_cred_from",
      handle,
      "uint32_t",
      pointer(OidSet),
      "int",
      pointer(Settings),
      newHandle,
      handle,
      number,
    ),
    store: call("gss_store_cred_into", handle, "int", oid, "uint32_t", "uint32_t", pointer(Settings), handle, handle),
    initiate: call(
      "gss_init_sec_context",
      handle,
      inOutHandle,
      handle,
      oid,
      "uint32_t",
      "uint32_t",
      handle,
      bytes,
      handle,
      newBytes,
      handle,
      number,
    ),
    accept: call(
      "gss_accept_sec_context",
      inOutHandle,
      handle,
      bytes,
      handle,
      newHandle,
      handle,
      newBytes,
      handle,
      handle,
      handle,
    ),
    wrap: call("gss_wrap", handle, "int", "uint32_t", bytes, handle, newBytes),
    unwrap: call("gss_unwrap", handle, bytes, newBytes, handle, handle),
    releaseBytes: call("gss_release_buffer", inout(pointer(Bytes))),
    releaseName: call("gss_release_name", inOutHandle),
    releaseCredential: call("gss_release_cred", inOutHandle),
    releaseContext: call("gss_delete_sec_context", inOutHandle, handle),
    destroyCache: bindDestroyCache(ffi, library),
    defaultRealm: () => readDefaultRealm(ffi),
  };
}

export type Library = Awaited<ReturnType<typeof loadLibrary>>;

function open(ffi: Koffi, names: readonly string[]): koffi.LibraryHandle {
  for (const name of names) {
    try {
      return ffi.load(name);
    } catch {
      // Try the next name.
    }
  }
  throw new KerberosMissingError(
    names.length === 0
      ? `Kerberos is not supported on ${process.platform}: run this on Linux or macOS`
      : `the system has no ${names[0]}: install MIT Kerberos (apt-get install libgssapi-krb5-2, or brew install krb5)`,
  );
}

/** Returns a function that frees a ticket cache. GSS-API has none, so it calls libkrb5, which `library` is linked with. */
function bindDestroyCache({ out, pointer }: Koffi, library: koffi.LibraryHandle): (name: string) => void {
  const initContext = library.func("krb5_init_context", "int", [out(pointer("void *"))]);
  const resolve = library.func("krb5_cc_resolve", "int", ["void *", "const char *", out(pointer("void *"))]);
  const destroy = library.func("krb5_cc_destroy", "int", ["void *", "void *"]);
  const freeContext = library.func("krb5_free_context", "void", ["void *"]);
  return (name) => {
    const [context, cache] = [[null], [null]];
    if (initContext(context) !== 0) return;
    if (resolve(context[0], name, cache) === 0) destroy(context[0], cache[0]);
    freeContext(context[0]);
  };
}

/** Returns the default realm from krb5.conf, or "" if there is none. */
function readDefaultRealm(ffi: Koffi): string {
  const name = KRB5[process.platform];
  if (name === undefined) return "";
  const library = ffi.load(name);
  const [context, realm] = [[null], [null]];
  const initContext = library.func("krb5_init_context", "int", [ffi.out(ffi.pointer("void *"))]);
  const getDefaultRealm = library.func("krb5_get_default_realm", "int", ["void *", ffi.out(ffi.pointer("char *"))]);
  const freeContext = library.func("krb5_free_context", "void", ["void *"]);
  if (initContext(context) !== 0) return "";
  const hasRealm = getDefaultRealm(context[0], realm) === 0;
  freeContext(context[0]);
  return hasRealm ? (realm[0] ?? "") : "";
}
