text: ENC[AES256_GCM,data:M7KqxKhKHdbq,iv:0o73j93bMuBrt1voDDfqN/en0KpdUyVGdJ2MSSbSGmg=,tag:yIa++Mr3MBVPtkH8DotbfQ==,type:str]
empty: ""
nothing: null
int: ENC[AES256_GCM,data:ehA=,iv:2dvLkqf6bEc4snsy7BsATh7BIXkYBU4X+fXS5W44JCM=,tag:Wwx+iIyGpipQF/PxllZKBQ==,type:int]
octal: ENC[AES256_GCM,data:JWhW,iv:acanw1VgFL+Aery83v6ED/5PcEV+HX7LWGCwDPswJrU=,tag:eAqtuyUEE89a7sLTMEUcvw==,type:int]
big: ENC[AES256_GCM,data:vnFGabJu5q0gHDh/JFQ0FA==,iv:AZ2Z4Nz8setObTliG2Krr+CQww6dIEWFnaFepkBchvc=,tag:EkMGJpc//YBMg18S+QswKw==,type:int]
float: ENC[AES256_GCM,data:7w7V,iv:WUiDCna9E84LrHNQISCAIn16xbPQ/pnmd1x6t+aw6iw=,tag:waaSrWiGYMbPpNfltDGCkA==,type:float]
whole: ENC[AES256_GCM,data:FA==,iv:KbiHRLcUkMRCwIlfwHQGdTGDXdvtiy23llmKOK1VWn8=,tag:K/L7AoT4Ziifklapf0vMvA==,type:float]
huge: ENC[AES256_GCM,data:E/lkNfLV2Pxx6pLK7SjP4SRbpO1/Y8L4lhtDPxJ6eQ==,iv:GzaiPwnoMhqlidv79PcOM8l5Tq6o7fZLgqavv4GQdNk=,tag:XpHaaFyKCogDf9mp1lP/9Q==,type:float]
tiny: ENC[AES256_GCM,data:sdYFHxyRrjvhdw==,iv:K7e4oi9APEjsZJmqiBAGl5wwoxBjRELpJ6sRGN4CJtM=,tag:M0sqg7vopfHdUmQyKI43xw==,type:float]
endless: ENC[AES256_GCM,data:ppdeFQ==,iv:oB6aLIDG3IdIus2UVOdF0iFptK+q5vN5G5tWBi5xjpQ=,tag:Z+RmmPhy67c2lnWSqISpQg==,type:float]
"yes": ENC[AES256_GCM,data:aTgcPQ==,iv:97eMUOYhZetQXzBw67OSwTfBxqy4YCwEpAg30dbRRqU=,tag:1Fi30KdkJMfn94yhxDqLUg==,type:bool]
word: ENC[AES256_GCM,data:xr7n,iv:CDVg/3t4zuzuGftSoYPKdfgc7bxdtIlechTtGCTc1qs=,tag:Gi0Bv3vVhDgrJfLwSZn39g==,type:str]
day: ENC[AES256_GCM,data:Xni4/aKRijVuGkr9znYJoNIR69g=,iv:XxgnLUawLus5UHsQN+enBX9Bykl7XiSlILW59qTG25w=,tag:/z24PQHBYNzDSWnweUNXEA==,type:time]
time: ENC[AES256_GCM,data:ikQ22u/lhYc02fJQuJmb88z61xIwQcVaGUfl,iv:0/zvm76qk1O7PLedFqa/7aeVKSjb70PS6O2qDEqZyW0=,tag:T7TH1W1hfrOxMy+DnwoX9g==,type:time]
"80": ENC[AES256_GCM,data:7ehyZ/Yf,iv:G33b32DWNCOSXkou0snQEOtVOnRI0CRivwaOSHq4NLg=,tag:Mq1dDrLKkPun2+1cAMvkpw==,type:str]
lists:
    - - ENC[AES256_GCM,data:Zg==,iv:sXqR1edBGRHen6Tm4Wu+Pi2+kIulMM49GfCoCFknVnA=,tag:Tt0pLiwXryZ6NGB8gQj4Ug==,type:int]
    - []
    - {}
password: ENC[AES256_GCM,data:fR9Hwiu0YA==,iv:Emno+oTxRAjbcMtnD4NNqgHbcRVmxPb5WG7eIXpVdJ8=,tag:yo3i04orhItpcVPNOSBOdg==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBTdzNsblFnMGV5cE0xV3pp
            SmpJVjZRdklmVXJMUXVIWDJVaHo4ZVdEN1NZCjVSZjJSSVVFdXNWMUxsV1FNaXEv
            QjFyWmljME5zRi9DcFV2aHJ2QmVndEkKLS0tIFMrZ0NSWGVieFdTRUhWMUs0Q0FQ
            YlEwT0l6aHhraCtuZ1Z1Q2NKZklYajQKEl8zOSktnT51XwrUmWKt8qS0x0ANg6aM
            TUO6p3kbIQN++MRmq351OX2LXSDFML7YdYxRbHmtjtLpUMyp2sqNkw==
            -----END AGE ENCRYPTED FILE-----
          recipient: age10pyn0gxvkwdnu006lfuu70qn6kuq7qux58gpm73l38hkankf0vtqst0z9x
    lastmodified: "2026-12-28T10:19:00Z"
    mac: ENC[AES256_GCM,data:ElqJiL8nmWPda31ZYms2jomOnzK/vkJm9yDa50Tnaak74KuK3VRC5ZqxhmT3ahWfhiUPeN4GPWdzO8YWzv7h7AEav+cltpcOXnCdUG3wjzOzQv1/vhYK3WJ2JA3M+/R+JydZ0acGwiitGOWEyAanttDM02lTzo3Yz4zNb+tci7s=,iv:sKocwYnhlWkB2sRPeQVcFrSwwp3eqkpbPeeavDTGndM=,tag:fvN25DffzuQo2WG6RMnR1g==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
