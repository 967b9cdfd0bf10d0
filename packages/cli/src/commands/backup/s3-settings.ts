// The settings and error messages of an s3:// backup folder. This module does no I/O and does not load the AWS SDK.

import { redactUrl } from "@vivarium/core/base";
import { BackupError, BackupStoreError } from "@vivarium/server/internal/backup";

export interface S3Settings {
  /** The folder's URL, without a final slash. */
  readonly url: string;
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  /** Undefined for Amazon S3. */
  readonly endpoint: string | undefined;
  readonly isPathStyle: boolean;
  readonly caFile: string | undefined;
  readonly timeoutMs: number;
}

const DEFAULT_TIMEOUT_MS = 60_000;

/** @throws BackupError if the URL or a variable is invalid */
export function readS3Settings(url: string, environment: NodeJS.ProcessEnv): S3Settings {
  // An empty variable counts as unset, because templates often render one.
  const read = (...names: string[]) => names.map((name) => environment[name]).find(Boolean);
  const [bucket = "", ...segments] = url
    .slice("s3://".length)
    .replace(/(?<!\/)\/+$/, "")
    .split("/");
  if (!/^[\w][\w.-]*$/.test(bucket) || segments.some((segment) => /^\.{0,2}$|[?#\\]/.test(segment))) {
    throw new BackupError(
      `${url.replace(/^s3:\/\/.*@/is, "s3://")} is not a valid S3 location`,
      "Use s3://BUCKET/PREFIX. Set the server in AWS_ENDPOINT_URL, and the credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
    );
  }
  const endpoint = read("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
  if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
    throw new BackupError(
      `AWS_ENDPOINT_URL is ${redactUrl(endpoint)}`,
      "Use a URL such as https://s3.example.com:9000.",
    );
  const pathStyle = read("AWS_S3_FORCE_PATH_STYLE") ?? String(endpoint !== undefined);
  if (pathStyle !== "true" && pathStyle !== "false")
    throw new BackupError(`AWS_S3_FORCE_PATH_STYLE is ${pathStyle}`, "Use true or false.");
  const timeout = read("VIVARIUM_S3_TIMEOUT_MS") ?? String(DEFAULT_TIMEOUT_MS);
  if (!/^[1-9]\d{0,8}$/.test(timeout))
    throw new BackupError(`VIVARIUM_S3_TIMEOUT_MS is ${timeout}`, "Use a positive number of milliseconds.");
  return {
    url: `s3://${[bucket, ...segments].join("/")}`,
    bucket,
    prefix: segments.map((segment) => `${segment}/`).join(""),
    region: read("AWS_REGION", "AWS_DEFAULT_REGION") ?? "us-east-1",
    endpoint,
    isPathStyle: pathStyle === "true",
    caFile: read("AWS_CA_BUNDLE"),
    timeoutMs: Number(timeout),
  };
}

/** An error of the AWS SDK or of the network. */
export interface S3Failure {
  readonly name: string;
  readonly message: string;
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
}

/** Converts a failure to an error that says what to do. @param action such as "Cannot read s3://bucket/key" */
export function s3Error(action: string, failure: S3Failure, settings: S3Settings): BackupStoreError {
  const { name, message, code = "" } = failure;
  const reason = [name === "Error" ? "" : name, message.split("\n", 1)[0]?.replace(/\.$/, "") || code];
  return new BackupStoreError(`${action}: ${reason.filter(Boolean).join(": ")}`, adviceFor(failure, settings), failure);
}

function adviceFor({ name, code = "", $metadata }: S3Failure, { bucket, region, endpoint }: S3Settings): string {
  const status = $metadata?.httpStatusCode;
  const server = endpoint === undefined ? `Amazon S3 in ${region}` : redactUrl(endpoint);
  if (name === "CredentialsProviderError")
    return "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give this machine or service account an IAM role.";
  if (/InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken/.test(name))
    return "Check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, for temporary credentials, AWS_SESSION_TOKEN.";
  if (name === "NoSuchBucket") return `Create the bucket ${bucket} on ${server}, or correct its name.`;
  if (name === "RequestTimeTooSkewed") return "Correct the clock of this machine.";
  if (status === 301 || name === "AuthorizationHeaderMalformed")
    return `Set AWS_REGION to the bucket's region; it is ${region} now.`;
  if (status === 401 || status === 403)
    return `Check the credentials. A restore needs s3:ListBucket and s3:GetObject on ${bucket}, and a backup also s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload.`;
  if (/CERT|UNABLE_TO_VERIFY/.test(code))
    return `Check that the certificate of ${server} is valid for that name. For a private CA, set AWS_CA_BUNDLE to its PEM file.`;
  if (status === undefined) return `Check that ${server} is reachable from here. AWS_ENDPOINT_URL sets the server.`;
  return `Check that ${server} is a healthy S3 server with free space, and try again.`;
}
