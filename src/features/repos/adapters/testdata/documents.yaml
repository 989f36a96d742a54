a: ENC[AES256_GCM,data:QUvW,iv:WLFcM0slodUiL7h6LlXeIv1soAR9caA44D+H/ONaMZ0=,tag:hVkl8srpN6/4J7TeP6bArg==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBvM0dZWVR6dVJFUU5hSVJ4
            QzgvaGpWRFNhMExVSWZVc0l0QlhrekpBSGs0CldQYjdpMXlSWXNjUHZMS2hKTnI5
            cWZMaEVCTUc1bENESmNCVG1odWd2eWcKLS0tIHhrSHhIdjBtajZrbFRPbVUzbE5w
            Ukpqc0JvMjNsVnNwaWFVQWM3NnFqcVEKNOOPe0IyWQ/ZVYatLYM9oxTxOrHnZoFu
            ifmwRymkC/4QqrznrP0XVDye7BRHRjkmDcBC3Fzf1FGiU69P3hyx8w==
            -----END AGE ENCRYPTED FILE-----
          recipient: age10pyn0gxvkwdnu006lfuu70qn6kuq7qux58gpm73l38hkankf0vtqst0z9x
    lastmodified: "2026-12-28T10:18:59Z"
    mac: ENC[AES256_GCM,data:liG78RlzdcclWdoN0/xaVhYqDHmXMHRJB+3Bb3ee/jNk0j9veejBKFewDNFLh6vPDB22YR/3luAswmt4X+0KvgpBhOWaZCK3VyO7RokxLcefMD7j2naf1mBgRxgVkrgf7VZckKTU7FZrSwqRrCGBbc7x2rV0xmrLL+/m5OQzYHE=,iv:88SxZSbvmFSKXCHVl1uSzqrdLgkG2Ovbt6scu90VJZE=,tag:tLJ8IvrSOccfnu+DxQmkCg==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
---
#ENC[AES256_GCM,data:BgTpiJQhqw==,iv:4XAliyraBaxWuBgd18zW8j69zcmSyEE+FKlbxZGXN+s=,tag:MdiY1ZwEzI+wy2OEYWA5Ww==,type:comment]
b:
    - ENC[AES256_GCM,data:pAtq,iv:Af2PfcGQiVGvwjJ8wu52POmTI0Fc/9uYL7jkEr4Zvx8=,tag:tZU4rw/VBMwiXaG+glLN7A==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBvM0dZWVR6dVJFUU5hSVJ4
            QzgvaGpWRFNhMExVSWZVc0l0QlhrekpBSGs0CldQYjdpMXlSWXNjUHZMS2hKTnI5
            cWZMaEVCTUc1bENESmNCVG1odWd2eWcKLS0tIHhrSHhIdjBtajZrbFRPbVUzbE5w
            Ukpqc0JvMjNsVnNwaWFVQWM3NnFqcVEKNOOPe0IyWQ/ZVYatLYM9oxTxOrHnZoFu
            ifmwRymkC/4QqrznrP0XVDye7BRHRjkmDcBC3Fzf1FGiU69P3hyx8w==
            -----END AGE ENCRYPTED FILE-----
          recipient: age10pyn0gxvkwdnu006lfuu70qn6kuq7qux58gpm73l38hkankf0vtqst0z9x
    lastmodified: "2026-12-28T10:18:59Z"
    mac: ENC[AES256_GCM,data:liG78RlzdcclWdoN0/xaVhYqDHmXMHRJB+3Bb3ee/jNk0j9veejBKFewDNFLh6vPDB22YR/3luAswmt4X+0KvgpBhOWaZCK3VyO7RokxLcefMD7j2naf1mBgRxgVkrgf7VZckKTU7FZrSwqRrCGBbc7x2rV0xmrLL+/m5OQzYHE=,iv:88SxZSbvmFSKXCHVl1uSzqrdLgkG2Ovbt6scu90VJZE=,tag:tLJ8IvrSOccfnu+DxQmkCg==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
