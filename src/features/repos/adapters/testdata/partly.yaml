text: |-
    a: b
    c é
empty: ""
nothing: null
int: 12
octal: 288
big: 9007199254740993
float: 1.1
whole: 2
huge: 1e+30
tiny: 1e-08
endless: .inf
"yes": true
word: "yes"
day: 2024-01-02T00:00:00Z
time: 2024-01-02T03:04:05.5+01:00
"80": quoted
lists:
    - - 1
    - []
    - {}
password: ENC[AES256_GCM,data:g2owQVLdKw==,iv:dMfEyjRS0//IZHzZc2dZC36DBakgTGM7oEhuBICARa8=,tag:cAE9zmXVfoCALOyCja2UoA==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBxRG8wZkxaZUlCTE1oc01U
            V3J6QUVSZ2FObkpjeTQ5dGV2YmFWb0JzQ21RCk1qZ2F6dTUvcE02TlQ5WjBsSzYy
            MmdtTzFRc3BCMENkbngwZGRpR1NPNlUKLS0tIFlCcDdzZFFIMWg3c2NDSmpvSEhU
            T3BpNERpeXZMSjJDbEZDMm4wOFo3VzQKOvFx1gcXBTHNBPCMQ0RB/10xUpKE+N5S
            kKcy3TFexqdgSO2po5moOPF3oJIUgQNgHP4+DhDjrLvG46DGbRMGaQ==
            -----END AGE ENCRYPTED FILE-----
          recipient: age10pyn0gxvkwdnu006lfuu70qn6kuq7qux58gpm73l38hkankf0vtqst0z9x
    encrypted_regex: ^password$
    lastmodified: "2026-12-28T10:19:01Z"
    mac: ENC[AES256_GCM,data:UjvUJTR5tB5qGoJvK1qPACCzcop7cznqMxEDsaNk5rd5O968UiDex5yg/HgstxOgcfBvKiUF30OIZoBZOuZVR7aop8PqhrHB+JOvcuq+K8eE+SQalDVpd7KMcdjwwFm8ZVpO6h/mXL3D2ov4DKLvyFWUlPeROyJbr+ZdSIh+HVU=,iv:eKSIfUbfLjD/0n3TcsO4ZM6C3DLDN44WdzHBd9R8ZZo=,tag:chhYnI1CSjleA8z2q4lHWQ==,type:str]
    version: 3.13.1
