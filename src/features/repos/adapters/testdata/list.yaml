#ENC[AES256_GCM,data:Gv+q+JVa4g==,iv:jJ1jlwf5RBi3tDLSX5u/ASkV9fl0aEZ05yPA5OoluWY=,tag:cGdXGRhAPzk5fMoAtiDlfg==,type:comment]
users:
    - ENC[AES256_GCM,data:DV8W,iv:PtXo17s1CPuvi42wk/ju9JwFjQadUlt0koMdLznqveA=,tag:XDtZ4wh2hDuGR9Cx6Lzvsg==,type:str]
    - ENC[AES256_GCM,data:ueejSg==,iv:oa5udtuKbvgfHS4gMYpSEAGGt1BOYj/F1QrAH2D7eO4=,tag:/uRIhXM6VSdVJ5T9iQaDdA==,type:comment]
    - ENC[AES256_GCM,data:1LDlk2gz,iv:F+OjRiEda6WFCGNYOZKudkzoID7KsNG7N4jrghA52c8=,tag:7J/OmR2yl4oPV0k8F3oNQA==,type:comment]
    - ENC[AES256_GCM,data:Ebsv,iv:7Rl9wgOA0J15GNzmbgYpHadhZZ7j3J09+1NgTHo1+iA=,tag:dAK1IYAbi4paENoPoRuquA==,type:str]
    - ENC[AES256_GCM,data:6rfDOac=,iv:3XeQt2QwFBboC1UBlQB8UgGpJWAvog8V6Vgz7yr2+z4=,tag:IHXBEdhacIjmhKJuH38tcg==,type:comment]
only:
    - ENC[AES256_GCM,data:ni5onTTBwg==,iv:vLvAg5AII/V4BmpT957AYS57N8PEdTPfYag+NqIKia8=,tag:vt0OYZGVABU8gAWDYcdgcQ==,type:comment]
    - name: ENC[AES256_GCM,data:vw==,iv:/VDyFBJ65NNHXlBUJJ/Y0p6nVv7LvGu/HA814BgzGJc=,tag:Gp85ZdGzyDB6UTuIKCtWdA==,type:str]
      #ENC[AES256_GCM,data:9JjQJsZh,iv:Zlb3DnYogo6snWReYJrrDT4D04+7jSnjEJJ8S5xUzLI=,tag:NqQe0gUMx279NIO3fvDWaw==,type:comment]
      age: ENC[AES256_GCM,data:wQ==,iv:aVmhvARMtXgzf8qhiHA7iRbdV6LNxPzE1FyRYzmL7Bk=,tag:5ISzlekfGXqUA2/n9fin3A==,type:int]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBQa0Y2aUp0SHZPMHFPMjcz
            cktKdkxFWlhIQnE5RVdkQjdmVEF2TmxwUFdrCmdnSkhjTzgyaGw1UVNHbEp1WWFw
            NERPYzljdUE2TFV4MmI3YitGZm5ob1UKLS0tIFhqMTZHT0ZFb3NGVkdXK09TTE5a
            eWdhVlZNbzRvNFdUY1hwTGx0Ulh0TWcKCC1BsuL3Jhrtx4FV2KpKPMRSDbpQYNk0
            0Q97qyQBAOvKn4xFun7tNKPUYuvaNuCaZTmkKr4Yr4+sh4pX4CnJbA==
            -----END AGE ENCRYPTED FILE-----
          recipient: age10pyn0gxvkwdnu006lfuu70qn6kuq7qux58gpm73l38hkankf0vtqst0z9x
    lastmodified: "2026-12-28T10:18:59Z"
    mac: ENC[AES256_GCM,data:Rd21PIUZCJkTg4atAzgLxeI3na2nAKgM1vSK+ZGCSW52e/XtizQuetrSEkqQzM6k5+t5VGDGkf4kx+blqUOgYx1IrpFIZdG3v5zIR8nS/HSVfY6MKpdcFg0zxfk+mfK9irudBPlr8foBgeCm1Tdq4u3tzvfIUujIqJmNXPmg67I=,iv:I2DgpkGq2pIKXIO2HaVjTIHxmGi7vWPpKFaDEdct7GU=,tag:qTY3fnAo5VIHqBynwPCgcg==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
