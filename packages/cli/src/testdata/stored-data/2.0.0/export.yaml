/:
  data: |-
    changed
    text
  sequence: 2
/binary:
  data: wP8=
  encoding: base64
/read-only-0000000001:
  data: null
  acl:
    - world:anyone:r
