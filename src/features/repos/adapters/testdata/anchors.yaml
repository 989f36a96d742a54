x-base:
    image: ENC[AES256_GCM,data:+Ylrx6w=,iv:CU7a6jTst1QvVOJH3YBEv4zqc7dr8c/Z+AAXeAIBbnQ=,tag:LZSNWLz9iHycwwy+HREdOQ==,type:str]
    environment:
        A: ENC[AES256_GCM,data:gdcd,iv:ahQWLIR9Zu3FhoCdGpuuB2bS5mX93sM1uk40qub6GDQ=,tag:McTFPPEq25/4ufhcOzFWjg==,type:str]
services:
    web:
        !!merge <<:
            image: ENC[AES256_GCM,data:Gei6t54=,iv:uxARlTssLM80ObzMo0XB4jsvK0oHVXWFbUD0U+lD1QU=,tag:hI0tNibXeYOER1lJFX2RDg==,type:str]
            environment:
                A: ENC[AES256_GCM,data:4vs2,iv:/Sk/r0PHO9/Y1dIB/LbtX2jzAw2QPfT2FCRXtQ7C1Uw=,tag:pGNye3dA1d75WT7N4FcAjQ==,type:str]
        user: ENC[AES256_GCM,data:0Scb,iv:OxOdpcQbpRGsOOjtfZHFGKhIlv2qhadNuxnF0Pn1juI=,tag:vwQt6uiWpXCVTWvtOw3y4g==,type:str]
    db:
        !!merge <<:
            - image: ENC[AES256_GCM,data:MjsJa18=,iv:mPzdPnfsexWiZDZTGeTLqK8s8MBwadY6Y5oo6Qr+ios=,tag:aGAA0xJCFDE1AF4ge40PVw==,type:str]
              environment:
                A: ENC[AES256_GCM,data:KRSq,iv:DtkcCVTnYr4bDO8FUtAE5U7l0O6t5z7W21KxVoyEbXQ=,tag:9dhE9edAOepCgesfgbOJSw==,type:str]
        image: ENC[AES256_GCM,data:zZbVUQCxW6k=,iv:Y5TTuelLvoeLdXScWzCIlceJMQGToxbsHWwEtsKh7a0=,tag:FTpNQGeq65Y36s0p9Wvksw==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBoWGduTnZOVXlUdkVXWUtE
            bUlhdUNXaG94ZWprWENBZ0VsVmV3d3Q4bTJBCllwM3NEa3M2V29scVlWbmVBb1pL
            TU1mMWl6eTFVMG5ZMDN0eGFaOHFtVWsKLS0tIFBvZGJ0aGNwT1NVSEZDTmYvODZ2
            MFBqeHcxRUhDNk1lN0kzcEtMZ1BCWXMKuSUI8Zu5QjrUZAzfWeiIzWiqflyYAQb9
            lUykuQtnrHkiYukXkqKdf9tpOxrakyw5mPXfMayHp9c+XnyEBtlfFw==
            -----END AGE ENCRYPTED FILE-----
          recipient: age10pyn0gxvkwdnu006lfuu70qn6kuq7qux58gpm73l38hkankf0vtqst0z9x
    lastmodified: "2026-12-28T10:18:58Z"
    mac: ENC[AES256_GCM,data:R9e3uXUrIHx2XtcFHB/V66bR/bvxUeAgc91k6RzwIaOjUYXMBiDDDjh2HUWYZj9tj5ck3ly1sIC4GfPTM/Rt/o1Ux2Vut5cYbRGW0bQnVgY0KX1hNn0S1niaubfKAIFkr0TS8fMd4Y6YWLVBGBOwLfyAdB1vJD0x++b+McLQWiA=,iv:XXPh+XBNQ4ZGsHwvrWlPJWv6aUKvFFFzlCNT5hZ7bhE=,tag:ZksQypIiQE//AO2quQrp9A==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
